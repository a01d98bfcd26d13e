#include "src/services/common/client/options.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/pipe.h"
#include "src/env/posix/terminal.h"
#include "src/services/common/command.h"
#include "src/services/common/config/values.h"

namespace cairn::client {
namespace {

struct Value {
  std::string text;
  std::string shown;  // the name of the flag or the variable
};

Value ValueOf(const frontend::Invocation& call, const std::string& flag) {
  std::string variable = "ETCDCTL_" + absl::AsciiStrToUpper(flag);
  std::ranges::replace(variable, '-', '_');
  if (call.Has(flag) || call.Variable(variable).empty()) return {call.Get(flag), "--" + flag};
  return {call.Variable(variable), variable};
}

Result<bool> ReadBool(const Value& value) {
  if (value.text.empty()) return false;
  if (const std::optional<bool> on = config::ParseBool(value.text)) return *on;
  return Invalid(value.shown + " is true or false");
}

Status ReadTimeout(const Value& value, env::Duration* to) {
  constexpr env::Duration kLongest = std::chrono::hours(24 * 365);  // sums must not overflow
  const std::optional<env::Duration> duration = config::ParseDuration(value.text);
  if (!duration || *duration <= env::Duration(0)) {
    return Invalid(value.shown + "=" + Quoted(value.text) + " is not a time such as 5s or 500ms");
  }
  *to = std::min(*duration, kLongest);
  return OkStatus();
}

Status ReadEndpoints(const frontend::Invocation& call, Options* to) {
  to->ca_file = ValueOf(call, "cacert").text;
  to->cert_file = ValueOf(call, "cert").text;
  to->key_file = ValueOf(call, "key").text;
  if (to->cert_file.empty() != to->key_file.empty()) {
    return Invalid("--cert and --key go together; give both or none");
  }
  const Result<bool> unverified = ReadBool(ValueOf(call, "insecure-skip-tls-verify"));
  if (!unverified.ok()) return unverified.status();
  to->verify_server = !*unverified;
  const Result<bool> plain = ReadBool(ValueOf(call, "insecure-transport"));
  if (!plain.ok()) return plain.status();
  const bool tls = !*plain || *unverified || !to->ca_file.empty() || !to->cert_file.empty();
  const std::string endpoints = ValueOf(call, "endpoints").text;
  for (const std::string_view endpoint : SplitList(endpoints)) {
    std::string text(endpoint);
    if (text.starts_with(':')) text = "127.0.0.1" + text;
    if (text.find("://") == std::string::npos) text = (tls ? "https://" : "http://") + text;
    auto url = membership::ParseUrl(text);
    if (!url.ok()) return url.status();
    to->endpoints.push_back(*std::move(url));
  }
  return to->endpoints.empty() ? Invalid("the list of endpoints is empty") : OkStatus();
}

Status ReadUser(const frontend::Invocation& call, Options* to) {
  to->user = ValueOf(call, "user").text;
  to->password = ValueOf(call, "password").text;
  bool from_file = false;  // the last of the two flags wins
  for (const frontend::Invocation::Given& flag : call.flags) {
    if (flag.name == "password" || flag.name == "password-file")
      from_file = flag.name != "password";
  }
  if (from_file) {
    to->password_file = call.Get("password-file");
    const Result<std::string> read = ReadPassword(to->password_file);
    if (!read.ok()) return Invalid("--password-file: " + read.status().message());
    to->password = *read;
  }
  if (to->user.empty() || !to->password.empty()) return OkStatus();
  if (const size_t colon = to->user.find(':'); colon != std::string::npos) {
    to->password = to->user.substr(colon + 1);
    to->user.resize(colon);
    return OkStatus();
  }
  std::optional<std::string> typed = env::posix::AskForSecret("Password: ");
  if (!typed) {
    return Invalid("the password of " + Quoted(to->user) +
                   " is missing; give --password-file, or set ETCDCTL_PASSWORD");
  }
  to->password = *std::move(typed);
  return OkStatus();
}

}  // namespace

frontend::FlagGroup ConnectionFlags(std::string_view verbs) {
  return {verbs,
          {{"endpoints", "URLS", "the members to ask, with commas", "127.0.0.1:2379"},
           {"cacert", "FILE", "the CA that signed the servers' certificates"},
           {"cert", "FILE", "this client's certificate"},
           {"key", "FILE", "the private key of that certificate"},
           {"insecure-skip-tls-verify", "", "accept any certificate of a server"},
           {"user", "NAME[:PASSWORD]", "log in; without a password, ask for it"},
           {"password", "PASSWORD", "the user's password; `ps` shows it to everybody"},
           {"password-file", "FILE", "take the password from its first line; it may be a pipe"},
           {"dial-timeout", "TIME", "how long to wait for a connection", "2s"},
           {"command-timeout", "TIME", "how long to wait for an answer", "5s"},
           {"insecure-transport", "", "", "true"},
           // Without effect, because timeouts find dead connections.
           {"keepalive-time", "TIME", ""},
           {"keepalive-timeout", "TIME", ""}},
          "To reach the cluster (etcdctl's variables work too, such as ETCDCTL_CACERT)",
          /*lenient=*/true};
}

Result<std::string> ReadPassword(const std::string& path) {
  constexpr size_t kMostBytes = 4096;
  const auto pipe = env::posix::Pipe::Open(path, env::posix::Pipe::Direction::kIn);
  if (!pipe.ok()) return pipe.status();
  std::string text(kMostBytes, '\0');
  const Result<size_t> size = (*pipe)->Read(text);
  if (!size.ok()) return size.status();
  text.resize(std::min(*size, text.find_first_of("\r\n")));
  if (!text.empty()) return text;
  return Invalid("the first line of " + Quoted(path) + " is empty; write the password there");
}

Result<Options> ReadOptions(const frontend::Invocation& call) {
  Options options;
  if (Status s = ReadEndpoints(call, &options); !s.ok()) return s;
  if (Status s = ReadTimeout(ValueOf(call, "dial-timeout"), &options.dial_timeout); !s.ok())
    return s;
  if (Status s = ReadTimeout(ValueOf(call, "command-timeout"), &options.command_timeout); !s.ok()) {
    return s;
  }
  if (Status s = ReadUser(call, &options); !s.ok()) return s;
  return options;
}

}  // namespace cairn::client

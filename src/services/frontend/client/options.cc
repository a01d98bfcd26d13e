#include "src/services/frontend/client/options.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <map>
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/file.h"
#include "src/env/posix/pipe.h"
#include "src/env/posix/terminal.h"
#include "src/services/frontend/client/from_file.h"
#include "src/services/frontend/command.h"
#include "src/services/frontend/config/client_file.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/login/live_file.h"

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

bool IsGiven(const frontend::Invocation& call, const std::string& flag) {
  return !ValueOf(call, flag).text.empty();
}

bool GivesEndpoints(const frontend::Invocation& call) {
  return call.Has("endpoints") || !call.Variable("ETCDCTL_ENDPOINTS").empty();
}

// Whether the call names only members that the file names too.
bool StaysWithin(const frontend::Invocation& call, const config::ClientFile& file) {
  const std::string given = ValueOf(call, "endpoints").text;
  std::vector<membership::Url> all = file.endpoints;
  all.insert(all.end(), file.other_sites.begin(), file.other_sites.end());
  return std::ranges::all_of(SplitList(given), [&](std::string_view text) {
    return std::ranges::any_of(all, [&](const membership::Url& known) {
      const size_t skipped = text.find("://") == text.npos ? known.text.find("://") + 3 : 0;
      return membership::SamePlaces({known.text.substr(0, skipped).append(text)}, {known.text},
                                    nullptr);
    });
  });
}

// The parts of the client file that this call may use. It sets Options::file.
Result<config::ClientFile> FileFor(const frontend::Invocation& call, bool with_login, Options* to) {
  // A command without the flag means another system, as `cairn migrate` does.
  const bool takes_file = std::ranges::any_of(call.command->flags, [](const auto& group) {
    return std::ranges::count(group.flags, "client-file", &frontend::Flag::names) > 0;
  });
  if (!takes_file) return config::ClientFile();
  env::posix::PosixFileSystem files;
  const std::string named = call.Get("client-file");
  Result<config::ClientFile> file =
      config::LoadClientFile(files, named, [&](const char* name) { return call.Variable(name); });
  const bool elsewhere = GivesEndpoints(call) && !(file.ok() && StaysWithin(call, *file));
  // A file that nobody has asked for must not get in the way of a call to another cluster.
  if (elsewhere && named.empty()) return config::ClientFile();
  if (!file.ok()) return file;
  if (with_login && !elsewhere && !file->endpoints.empty()) {
    to->file = Enliven(*file, call.Variable("HOME"), to->dial_timeout + env::seconds(1));
    if (LiveFile::Renews(*file)) file = to->file->state().file;
  }
  if (elsewhere || !with_login || IsGiven(call, "user") || IsGiven(call, "cert") ||
      IsGiven(call, "key")) {
    for (std::string* part : {&file->cert, &file->key, &file->user, &file->password_file})
      part->clear();
  }
  if (call.Has("password-file") || IsGiven(call, "password")) file->password_file.clear();
  if (Status s = config::CheckLoginIsReadable(files, *file); !s.ok()) return s;
  return file;
}

Status ReadCertificates(const frontend::Invocation& call, const config::ClientFile& file,
                        Options* to) {
  const auto path = [&](const std::string& flag, const std::string& filed) {
    return call.Has(flag) || IsGiven(call, flag) ? ValueOf(call, flag).text : filed;
  };
  to->ca_file = path("cacert", file.cacert);
  to->cert_file = path("cert", file.cert);
  to->key_file = path("key", file.key);
  if (to->cert_file.empty() != to->key_file.empty()) {
    return Invalid("--cert and --key go together; give both or none");
  }
  // Beside a user, the shell's certificate only serves members that admit nobody without one. After
  // client.sh it is root's, whose key others cannot read.
  if (IsGiven(call, "user") && !call.Has("key") && !to->key_file.empty() &&
      env::posix::PosixFileSystem().Open(to->key_file, env::OpenMode::kRead).status().code() ==
          StatusCode::kPermissionDenied) {
    to->cert_file.clear();
    to->key_file.clear();
  }
  const Result<bool> unverified = ReadBool(ValueOf(call, "insecure-skip-tls-verify"));
  to->verify_server = !unverified.ok() || !*unverified;
  return unverified.status();
}

Status ReadEndpoints(const frontend::Invocation& call, const config::ClientFile& file,
                     Options* to) {
  const Result<bool> plain = ReadBool(ValueOf(call, "insecure-transport"));
  if (!plain.ok()) return plain.status();
  if (!GivesEndpoints(call) && !file.endpoints.empty()) {
    to->endpoints = file.endpoints;
    return OkStatus();
  }
  const bool tls = !*plain || !to->verify_server || !to->ca_file.empty() ||
                   !to->cert_file.empty() ||
                   std::ranges::any_of(file.endpoints, &membership::Url::tls);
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

// From the terminal if `path` is empty. That and a pipe give a password only once, so it is kept.
Result<std::string> FetchPassword(const std::string& user, const std::string& path) {
  if (!path.empty() && !env::posix::Pipe::IsNamedBy(path)) return ReadPassword(path);
  static std::map<std::string, std::string> kept;
  if (const auto found = kept.find(path); found != kept.end()) return found->second;
  const Result<std::string> password =
      path.empty() ? env::posix::AskForSecret("Password: ").value_or("") : ReadPassword(path);
  if (!password.ok()) return password;
  if (!password->empty()) return kept[path] = *password;
  return Invalid("the password of " + Quoted(user) +
                 " is missing; give --password-file, or set ETCDCTL_PASSWORD");
}

Status ReadUser(const frontend::Invocation& call, const config::ClientFile& file, Options* to) {
  to->user = call.Has("user") || file.user.empty() ? ValueOf(call, "user").text : file.user;
  to->password = ValueOf(call, "password").text;
  bool from_flag = false;  // the last of the two flags wins
  for (const frontend::Invocation::Given& flag : call.flags) {
    if (flag.name == "password" || flag.name == "password-file")
      from_flag = flag.name != "password";
  }
  to->password_file = from_flag ? call.Get("password-file") : file.password_file;
  if (from_flag || !to->password_file.empty()) {
    const Result<std::string> read = to->password_file.empty()
                                         ? Invalid("it needs a value")
                                         : FetchPassword(to->user, to->password_file);
    if (!read.ok()) {
      return Invalid((from_flag ? "--" : "the client file " + file.path + ": ") +
                     "password-file: " + read.status().message());
    }
    to->password = *read;
  }
  if (to->user.empty() || !to->password.empty()) return OkStatus();
  if (const size_t colon = to->user.find(':'); colon != std::string::npos) {
    to->password = to->user.substr(colon + 1);
    to->user.resize(colon);
    return OkStatus();
  }
  const Result<std::string> typed = FetchPassword(to->user, "");
  if (typed.ok()) to->password = *typed;
  return typed.status();
}

Result<Options> ReadAllOptions(const frontend::Invocation& call, bool with_file_login) {
  Options options;
  Status s = ReadTimeout(ValueOf(call, "dial-timeout"), &options.dial_timeout);
  if (!s.ok()) return s;
  const Result<config::ClientFile> file = FileFor(call, with_file_login, &options);
  if (!file.ok()) return file.status();
  s = ReadCertificates(call, *file, &options);
  if (s.ok()) s = ReadEndpoints(call, *file, &options);
  if (s.ok()) s = ReadTimeout(ValueOf(call, "command-timeout"), &options.command_timeout);
  if (s.ok()) s = ReadUser(call, *file, &options);
  if (!s.ok()) return s;
  return options;
}

}  // namespace

frontend::FlagGroup ConnectionFlags(std::string_view verbs) {
  return {verbs,
          {{"endpoints", "URLS", "the members to ask, with commas", "127.0.0.1:2379"},
           {"client-file", "FILE",
            "endpoints and login; default: CAIRN_CLIENT_FILE, ~/.config/cairn/client.yml, or "
            "/etc/cairn/client.yml"},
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
  return ReadAllOptions(call, /*with_file_login=*/true);
}

Result<Options> ReadOptionsWithoutFileLogin(const frontend::Invocation& call) {
  return ReadAllOptions(call, /*with_file_login=*/false);
}

}  // namespace cairn::client

#include "src/services/common/client/options.h"

#include <absl/strings/ascii.h>

#include <algorithm>
#include <array>
#include <map>
#include <optional>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/env/posix/terminal.h"
#include "src/services/common/config/values.h"

namespace cairn::client {
namespace {

struct Flag {
  std::string_view name;
  std::string_view fallback;
  bool is_bool() const { return fallback == "true" || fallback == "false"; }
};
constexpr std::array<Flag, 12> kFlags = {{
    {"endpoints", "127.0.0.1:2379"},
    {"cacert", ""},
    {"cert", ""},
    {"key", ""},
    {"insecure-skip-tls-verify", "false"},
    {"insecure-transport", "true"},
    {"user", ""},
    {"password", ""},
    {"dial-timeout", "2s"},
    {"command-timeout", "5s"},
    // Without effect, because timeouts find dead connections.
    {"keepalive-time", ""},
    {"keepalive-timeout", ""},
}};

struct Value {
  std::string text;
  std::string shown;  // the name of the flag or the variable
};
using Values = std::map<std::string_view, Value>;  // has every flag

Values ReadEnvironment(std::span<const std::string> environment) {
  Values values;
  for (const Flag& flag : kFlags) {
    values[flag.name] = {std::string(flag.fallback), "--" + std::string(flag.name)};
    std::string name = "ETCDCTL_" + absl::AsciiStrToUpper(std::string(flag.name));
    std::ranges::replace(name, '-', '_');
    for (const std::string& variable : environment) {
      if (variable.starts_with(name + "=") && variable.size() > name.size() + 1) {
        values[flag.name] = {variable.substr(name.size() + 1), name};
      }
    }
  }
  return values;
}

Status ReadArguments(std::span<const std::string> arguments, Values& values,
                     std::vector<std::string>* rest) {
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    const size_t equals = argument.find('=');
    std::string_view name = std::string_view(argument).substr(0, equals);
    name.remove_prefix(std::min(name.size(), name.find_first_not_of('-')));
    const auto* flag = std::ranges::find(kFlags, name, &Flag::name);
    if (flag == kFlags.end() || !argument.starts_with('-')) {
      rest->push_back(argument);
      continue;
    }
    Value value{"true", "--" + std::string(name)};
    if (equals != std::string::npos) {
      value.text = argument.substr(equals + 1);
    } else if (!flag->is_bool()) {
      if (++i == arguments.size()) return Invalid(value.shown + " needs a value");
      value.text = arguments[i];
    }
    values[flag->name] = std::move(value);
  }
  return OkStatus();
}

Result<bool> ReadBool(const Value& value) {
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

Status ReadEndpoints(const Values& values, Options* to) {
  to->ca_file = values.at("cacert").text;
  to->cert_file = values.at("cert").text;
  to->key_file = values.at("key").text;
  if (to->cert_file.empty() != to->key_file.empty()) {
    return Invalid("--cert and --key go together; give both or none");
  }
  const Result<bool> unverified = ReadBool(values.at("insecure-skip-tls-verify"));
  if (!unverified.ok()) return unverified.status();
  to->verify_server = !*unverified;
  const Result<bool> plain = ReadBool(values.at("insecure-transport"));
  if (!plain.ok()) return plain.status();
  const bool tls = !*plain || *unverified || !to->ca_file.empty() || !to->cert_file.empty();
  for (const std::string_view endpoint : SplitList(values.at("endpoints").text)) {
    std::string text(endpoint);
    if (text.starts_with(':')) text = "127.0.0.1" + text;
    if (text.find("://") == std::string::npos) text = (tls ? "https://" : "http://") + text;
    auto url = membership::ParseUrl(text);
    if (!url.ok()) return url.status();
    to->endpoints.push_back(*std::move(url));
  }
  return to->endpoints.empty() ? Invalid("the list of endpoints is empty") : OkStatus();
}

Status ReadUser(const Values& values, Options* to) {
  to->user = values.at("user").text;
  to->password = values.at("password").text;
  if (to->user.empty() || !to->password.empty()) return OkStatus();
  if (const size_t colon = to->user.find(':'); colon != std::string::npos) {
    to->password = to->user.substr(colon + 1);
    to->user.resize(colon);
    return OkStatus();
  }
  std::optional<std::string> typed = env::posix::AskForSecret("Password: ");
  if (!typed) {
    return Invalid("the password of " + Quoted(to->user) +
                   " is missing; set ETCDCTL_PASSWORD, or give --user=NAME:PASSWORD");
  }
  to->password = *std::move(typed);
  return OkStatus();
}

}  // namespace

const std::string_view kOptionsHelp =
    "  --cacert FILE      the authority that signed the servers' certificates\n"
    "  --cert FILE --key FILE\n"
    "                     this client's certificate and key\n"
    "  --insecure-skip-tls-verify\n"
    "                     accept any certificate of a server\n"
    "  --user NAME[:PASSWORD]\n"
    "                     log in; without a password, ask for it\n"
    "  --password PASSWORD\n"
    "  --dial-timeout TIME --command-timeout TIME\n"
    "                     how long to wait for a connection and an answer; default: 2s and 5s\n"
    "\n"
    "As for etcdctl, these flags can be set as variables: ETCDCTL_CACERT for --cacert.\n";

Result<Options> ReadOptions(std::span<const std::string> arguments,
                            std::span<const std::string> environment,
                            std::vector<std::string>* rest) {
  Values values = ReadEnvironment(environment);
  Options options;
  if (Status s = ReadArguments(arguments, values, rest); !s.ok()) return s;
  if (Status s = ReadEndpoints(values, &options); !s.ok()) return s;
  if (Status s = ReadTimeout(values.at("dial-timeout"), &options.dial_timeout); !s.ok()) return s;
  if (Status s = ReadTimeout(values.at("command-timeout"), &options.command_timeout); !s.ok()) {
    return s;
  }
  if (Status s = ReadUser(values, &options); !s.ok()) return s;
  return options;
}

}  // namespace cairn::client

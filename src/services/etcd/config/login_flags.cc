#include "src/services/etcd/config/login_flags.h"

#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/base/text.h"
#include "src/services/frontend/config/values.h"
#include "src/store/auth/login/signing_key.h"

namespace cairn::config {
namespace {

constexpr std::string_view kToken = "auth-token";
constexpr std::string_view kTokenLife = "auth-token-ttl";
constexpr std::string_view kCost = "bcrypt-cost";

constexpr int64_t kMostLifeSeconds = 10 * 365 * 24 * 3600;
// What etcd accepts.
constexpr int64_t kMostCostInEtcd = 31;

using TokenOptions = std::map<std::string_view, std::string_view>;

// Reads what follows the first word of --auth-token: "priv-key=FILE,ttl=5m".
Result<TokenOptions> SplitOptions(const std::string& shown, std::string_view text) {
  TokenOptions options;
  if (text.empty()) return options;
  for (const std::string_view option : Split(text, ',')) {
    const size_t equals = option.find('=');
    if (equals == std::string_view::npos) {
      return Invalid(shown + ": " + Quoted(option) + " is not of the form name=value");
    }
    if (!options.emplace(option.substr(0, equals), option.substr(equals + 1)).second) {
      return Invalid(shown + ": " + Quoted(option.substr(0, equals)) + " is given twice");
    }
  }
  return options;
}

Result<auth::JwtOptions> ReadJwt(const std::string& shown, TokenOptions* options) {
  // Removes the option. Returns an empty text if it is not given.
  const auto take = [options](std::string_view name) {
    const auto found = options->extract(name);
    return std::string(found.empty() ? std::string_view() : found.mapped());
  };
  auth::JwtOptions jwt;
  jwt.sign_method = take("sign-method");
  jwt.public_key_file = take("pub-key");
  jwt.private_key_file = take("priv-key");
  if (jwt.sign_method.empty()) {
    return Invalid(shown + ": sign-method is missing; add for instance sign-method=RS256");
  }
  if (Status s = auth::CheckSigningMethod(jwt.sign_method); !s.ok()) {
    return Invalid(shown + ": " + s.message());
  }
  if (jwt.public_key_file.empty() && jwt.private_key_file.empty()) {
    return Invalid(shown + ": there is no key; add priv-key=FILE, or pub-key=FILE");
  }
  const std::string life = take("ttl");
  if (life.empty()) return jwt;
  const std::optional<env::Duration> duration = ParseDuration(life);
  if (!duration || *duration < env::seconds(1) || *duration > env::seconds(kMostLifeSeconds)) {
    return Invalid(shown + ": ttl=" + Quoted(life) + " is not a duration such as 5m, 1s at least");
  }
  jwt.life = *duration;
  return jwt;
}

Status ReadTokens(const FlagValues& values, auth::LoginOptions* login,
                  std::vector<std::string>* warnings) {
  const std::string shown = values.Shown(kToken);
  const std::string_view text = values.Get(kToken);
  const std::string_view kind = text.substr(0, text.find(','));
  if (kind != "simple" && kind != "jwt" && !text.empty()) {
    return Invalid(shown + "=" + Quoted(text) + ": give simple or jwt,...");
  }
  auto options = SplitOptions(shown, text.substr(std::min(text.size(), kind.size() + 1)));
  if (!options.ok()) return options.status();
  if (kind == "jwt") {
    auto jwt = ReadJwt(shown, &*options);
    if (!jwt.ok()) return jwt.status();
    login->jwt = *std::move(jwt);
  }
  for (const auto& [name, value] : *options) {
    warnings->push_back(shown + ": the option " + Quoted(name) + " is unknown and ignored");
  }
  return OkStatus();
}

// As in etcd, 0 means the default.
Status ReadTokenLife(const FlagValues& values, auth::LoginOptions* login) {
  const std::optional<int64_t> seconds = ParsePadded(values.Get(kTokenLife));
  if (!seconds || *seconds < 0 || *seconds > kMostLifeSeconds) {
    return Invalid(values.Shown(kTokenLife) +
                   " is out of range; give a number of seconds from 1 to " +
                   std::to_string(kMostLifeSeconds));
  }
  if (*seconds > 0) login->token_life = env::seconds(*seconds);
  return OkStatus();
}

void ReadCost(const FlagValues& values, auth::LoginOptions* login,
              std::vector<std::string>* warnings) {
  const int64_t cost = ParsePadded(values.Get(kCost)).value_or(-1);
  int64_t used = cost;
  // Like etcd, which does not refuse them.
  if (cost < auth::kLeastBcryptCost || cost > kMostCostInEtcd) used = auth::kDefaultBcryptCost;
  if (used > auth::kMostBcryptCost) used = auth::kMostBcryptCost;
  login->bcrypt_cost = static_cast<int>(used);
  if (used == cost) return;
  warnings->push_back(values.Shown(kCost) + "=" + std::string(values.Get(kCost)) +
                      " is not possible here; " + std::to_string(used) + " is used");
}

}  // namespace

Status ReadLogin(const FlagValues& values, auth::LoginOptions* login,
                 std::vector<std::string>* warnings) {
  if (Status s = ReadTokens(values, login, warnings); !s.ok()) return s;
  if (Status s = ReadTokenLife(values, login); !s.ok()) return s;
  ReadCost(values, login, warnings);
  return OkStatus();
}

}  // namespace cairn::config

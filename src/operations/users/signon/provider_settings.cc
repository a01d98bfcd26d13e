#include "src/operations/users/signon/provider_settings.h"

#include <yaml-cpp/yaml.h>

#include <array>
#include <set>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"
#include "src/services/frontend/config/values.h"
#include "src/services/frontend/config/yaml_document.h"

namespace cairn::signon {
namespace {

using config::FaultAt;

constexpr auto kTextSettings =
    std::to_array<std::pair<std::string_view, std::string ProviderSettings::*>>({
        {"audience", &ProviderSettings::audience},
        {"bearer-token-file", &ProviderSettings::bearer_token_file},
        {"ca-file", &ProviderSettings::ca_file},
        {"client-id", &ProviderSettings::client_id},
        {"client-secret-file", &ProviderSettings::client_secret_file},
        {"issuer", &ProviderSettings::issuer},
        {"keys-url", &ProviderSettings::keys_url},
        {"roles-claim", &ProviderSettings::roles_claim},
        {"roles-separator", &ProviderSettings::roles_separator},
        {"scopes", &ProviderSettings::scopes},
        {"user-claim", &ProviderSettings::user_claim},
    });

// The parser takes a name twice, and one of the two values would be lost.
Status CheckMap(const YAML::Node& node, const std::string& example) {
  if (!node.IsMap()) return FaultAt(node.Mark(), "expected lines such as `" + example + "`");
  std::set<std::string> names;
  for (const auto& each : node) {
    if (!names.insert(each.first.as<std::string>()).second)
      return FaultAt(each.first.Mark(), Quoted(each.first.Scalar()) + " is given twice");
  }
  return OkStatus();
}

Status ReadRoles(const YAML::Node& map, ProviderSettings* provider) {
  if (Status s = CheckMap(map, "GROUP: ROLE"); !s.ok()) return s;
  for (const auto& each : map) {
    if (each.second.IsScalar()) {
      provider->roles.emplace(each.first.Scalar(), each.second.Scalar());
      continue;
    }
    if (!each.second.IsSequence())
      return FaultAt(each.first.Mark(), "give a role, or a list of roles");
    for (const auto& role : each.second)
      provider->roles.emplace(each.first.Scalar(), role.as<std::string>());
  }
  return OkStatus();
}

Status ReadSetting(const YAML::Node& key, const YAML::Node& value, ProviderSettings* provider) {
  const std::string& name = key.Scalar();
  if (name == "roles") return ReadRoles(value, provider);
  if (!value.IsScalar() || value.Scalar().empty())
    return FaultAt(key.Mark(), name + " needs one value");
  if (name == "insecure-http" || name == "login-on-localhost") {
    (name == "insecure-http" ? provider->insecure_http : provider->login_on_localhost) =
        value.as<bool>();
    return OkStatus();
  }
  if (name == "roles-separator" && value.Scalar().size() != 1)
    return FaultAt(key.Mark(), "roles-separator is one character, such as \",\"");
  if (name == "lifetime") {
    provider->lifetime = config::ParseDuration(value.Scalar()).value_or(env::Duration(0));
    const bool fits =
        provider->lifetime >= env::seconds(1) && provider->lifetime <= std::chrono::hours(168);
    return fits ? OkStatus() : FaultAt(key.Mark(), "lifetime must be a time from 1s to 168h");
  }
  for (const auto& [known, field] : kTextSettings) {
    if (known != name) continue;
    provider->*field = value.Scalar();
    return OkStatus();
  }
  return FaultAt(key.Mark(), "there is no setting " + Quoted(name));
}

Status CheckProvider(const ProviderSettings& provider) {
  if (provider.name.empty() || provider.name.size() > 32 ||
      provider.name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789-") != std::string::npos)
    return Invalid("a provider's name has up to 32 lower-case letters, digits and dashes");
  if (provider.issuer.empty() || provider.roles.empty() ||
      (provider.client_id.empty() && provider.audience.empty()))
    return Invalid("a provider needs issuer, roles, and client-id or audience");
  return ParseProviderUrl(provider, provider.keys_url.empty() ? provider.issuer : provider.keys_url)
      .status();
}

Result<std::vector<ProviderSettings>> ReadProviders(const YAML::Node& root) {
  if (Status s = CheckMap(root, "PROVIDER:"); !s.ok()) return s;
  std::vector<ProviderSettings> providers;
  for (const auto& each : root) {
    ProviderSettings& provider = providers.emplace_back();
    provider.name = each.first.Scalar();
    if (Status s = CheckMap(each.second, "issuer: URL"); !s.ok()) return s;
    for (const auto& setting : each.second) {
      if (Status s = ReadSetting(setting.first, setting.second, &provider); !s.ok()) return s;
    }
    if (Status s = CheckProvider(provider); !s.ok()) return FaultAt(each.first.Mark(), s.message());
  }
  return providers;
}

}  // namespace

Result<std::vector<ProviderSettings>> ParseProviders(const std::string& yaml) {
  const Result<YAML::Node> root = config::ParseYamlDocument(yaml);
  if (!root.ok()) return root.status();
  try {
    return ReadProviders(*root);
  } catch (const YAML::Exception& error) {
    return FaultAt(error.mark, error.msg);
  }
}

Result<client::WebUrl> ParseProviderUrl(const ProviderSettings& provider, const std::string& url) {
  Result<client::WebUrl> parsed = client::ParseWebUrl(url);
  if (!parsed.ok() || parsed->server.tls() || provider.insecure_http) return parsed;
  const std::string& host = parsed->server.host;
  if (host == "127.0.0.1" || host == "::1" || host == "localhost") return parsed;
  return Invalid(Quoted(url) + " has no TLS; use https, or set `insecure-http: true`");
}

}  // namespace cairn::signon

// The target oidc_file: the file of --oidc-file.
#include "fuzz/target.h"
#include "src/operations/users/signon/provider_settings.h"

namespace cairn::signon::oidc_file_target {

void Read(std::string_view input) {
  const Result<std::vector<ProviderSettings>> providers = ParseProviders(std::string(input));
  if (!providers.ok()) {
    CHECK(providers.status().message().starts_with("line "), providers.status().message());
    return;
  }
  for (const ProviderSettings& provider : *providers) {
    // Host and path go into a request as they are.
    for (const std::string& text : {provider.issuer, provider.keys_url}) {
      const Result<client::WebUrl> url = ParseProviderUrl(provider, text);
      CHECK(!url.ok() || (url->host + url->path).find_first_of(" \r\n") == std::string::npos);
    }
  }
}

std::vector<std::string> Seeds() {
  const std::string file = R"(corp:
  issuer: https://id.example.com/realm
  client-id: cairn
  lifetime: 1h30m
  roles: &roles {admins: root, "team-*": [staff, readers]}
pods: {issuer: a, audience: b, keys-url: 'http://[::1]:8/?a', insecure-http: true, roles: *roles}
)";
  CHECK(ParseProviders(file).ok());
  return {file};
}

const bool kAdded = fuzz::AddTarget("oidc_file", {Read, Seeds});

}  // namespace cairn::signon::oidc_file_target

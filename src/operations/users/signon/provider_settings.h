// What the file of --oidc-file says: docs/operating/sign-on.md#settings.
#pragma once

#include <chrono>
#include <map>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/env/time.h"
#include "src/services/frontend/client/http_fetch.h"

namespace cairn::signon {

struct ProviderSettings {
  std::string name;
  std::string issuer;
  std::string client_id;  // empty: it has no login for people
  std::string audience;   // tokens may name this, or the client
  std::string client_secret_file, bearer_token_file, ca_file;
  std::string keys_url;  // empty: the one that the provider names
  std::string scopes;    // empty: those that the two claims need
  std::string user_claim = "sub";
  std::string roles_claim = "groups";
  std::string roles_separator;                    // one character, or empty
  std::multimap<std::string, std::string> roles;  // by a value of that claim, which may end with *
  env::Duration lifetime = std::chrono::hours(12);
  bool insecure_http = false;
  bool login_on_localhost = false;
};

// InvalidArgument names the line.
Result<std::vector<ProviderSettings>> ParseProviders(const std::string& yaml);
// Whoever can change a provider's answers can sign on as anybody. So this refuses a URL without
// TLS, unless it stays on this machine or the settings allow it.
Result<client::WebUrl> ParseProviderUrl(const ProviderSettings& provider, const std::string& url);

}  // namespace cairn::signon

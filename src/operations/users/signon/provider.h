// Provider: a member's calls to one identity provider, and the keys that it has got from there.
// It asks only when somebody signs on, so nothing else depends on the provider. Use it on the main
// loop. Unavailable: the provider does not answer as it should.
#pragma once

#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/env/env.h"
#include "src/env/log_limit.h"
#include "src/env/routine.h"
#include "src/operations/users/signon/web_token.h"

namespace cairn::signon {

// One run of the code flow. Its client keeps these, so the members need no state.
struct CodeFlow {
  std::string redirect_uri;
  std::string verifier;  // the secret of PKCE (RFC 7636)

  std::string State() const;
  std::string Nonce() const;
};

class Provider {
 public:
  // Reads the files of `settings`. The network of `env` has no TLS.
  static Result<std::unique_ptr<Provider>> Make(const env::Env& env, ProviderSettings settings);
  // Fails where Make would.
  static Status CheckFiles(env::FileSystem& files, const ProviderSettings& settings);
  const ProviderSettings& settings() const { return settings_; }

  env::Routine<Status> CheckSignature(const WebToken& token);
  // Where a person's browser begins.
  env::Routine<Result<std::string>> LoginUrl(const CodeFlow& flow);
  // Trades the code that the browser has brought back for an ID token, which is yet to be verified.
  env::Routine<Result<WebToken>> Redeem(const CodeFlow& flow, const std::string& code);

 private:
  Provider(const env::Env& env, ProviderSettings settings)
      : env_(env), settings_(std::move(settings)) {}

  bool IsWithin(env::Duration age, const std::optional<env::Time>& time) const;
  // Waits for a fetch that begins after this call. Callers share it.
  env::Future<> Refresh();
  env::Routine<> RefreshForWaiters();
  env::Routine<Status> FetchKeys();
  env::Routine<Result<std::string>> Endpoint(const char* name);
  // With a `form`, it is a POST.
  env::Routine<Result<Json>> Fetch(const std::string& url, const std::string& authorization,
                                   const std::string& form);
  Result<std::string> ReadSecret(const std::string& path) const;
  Status Away(const std::string& why) const;

  const env::Env env_;
  const ProviderSettings settings_;
  std::unique_ptr<env::Network> network_;
  Json discovery_;
  KeySet keys_;
  std::optional<env::Time> tried_, fetched_;
  Status last_fetch_;
  env::LogLimit warnings_, refusals_;
  std::vector<env::Task> waiters_;
  env::RoutineSet<int> refreshing_;
};

}  // namespace cairn::signon

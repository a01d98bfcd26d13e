// SimpleTokens: tokens signed with the cluster's secret, for --auth-token=simple. So every member
// accepts them, and none has to remember them. docs/reference/formats/wire.md#simple-tokens has the
// format.
#pragma once

#include <string>

#include "src/env/executor.h"
#include "src/store/auth/login/tokens.h"

namespace cairn::auth {

class SimpleTokens final : public Tokens {
 public:
  // `executor` must outlive this object. A token ends `life` after its last use.
  SimpleTokens(env::Executor& executor, env::Duration life) : executor_(executor), life_(life) {}

  void SetSecret(std::string_view secret) override { secret_ = secret; }
  Result<std::string> Issue(const Caller& caller, uint64_t revision) override;
  std::optional<Claims> Read(std::string_view token) const override;

 private:
  env::Executor& executor_;
  const env::Duration life_;
  std::string secret_;  // empty: none yet, so no token is valid
};

}  // namespace cairn::auth

// Jwt: JSON web tokens with etcd's claims `username`, `revision` and `exp`, for --auth-token=jwt. Our
// own tokens also have `user_since` (Caller::since). All stores share the key, so a token for a
// named store must have its realm in the claim `cairn_store`.
//
// Other programs with the same key may issue tokens too. Members accept them by etcd's rules.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <string>

#include "src/env/executor.h"
#include "src/store/auth/login/signing_key.h"
#include "src/store/auth/login/tokens.h"

namespace cairn::auth {

class Jwt final : public Tokens {
 public:
  // `executor` must outlive this object. A token ends `life` after its issue.
  Jwt(env::Executor& executor, SigningKey key, env::Duration life, std::string realm = {})
      : executor_(executor), key_(std::move(key)), life_(life), realm_(std::move(realm)) {}

  void SetSecret(std::string_view) override {}  // the key is a file
  Result<std::string> Issue(const Caller& caller, uint64_t revision) override;
  std::optional<Claims> Read(std::string_view token) const override;

 private:
  env::Executor& executor_;
  const SigningKey key_;
  const env::Duration life_;
  const std::string realm_;
  // The tokens that end in this second, by their claims. A signature takes up to some milliseconds,
  // and after a restart all clients log in at once.
  absl::flat_hash_map<std::string, std::string> issued_;
  int64_t issued_end_ = 0;
};

}  // namespace cairn::auth

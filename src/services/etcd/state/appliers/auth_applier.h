// AuthApplier: applies changes of users, roles and permissions, and switches authentication on and
// off. The bodies are etcd's messages. Passwords are hashed before they are proposed:
// `hashedPassword` has the hash itself, as crypt(3) writes it. A body with a plain password is
// malformed. GuardApplier has checked that the user may do this.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/apply/kind_applier.h"
#include "src/store/auth/directory.h"

namespace cairn::etcd {

// May follow the secret of kAuthEnable. Then the command only supplies a missing secret, and cannot
// undo a kAuthDisable that has overtaken it.
inline constexpr char kOnlyIfEnabled = 1;

class AuthApplier final : public apply::CommandApplier {
 public:
  AuthApplier(auth::Directory& directory, std::unique_ptr<apply::CommandApplier> next)
      : directory_(directory), next_(std::move(next)) {}
  // The answer is etcd's response: a header and nothing else.
  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;

 private:
  auth::Directory& directory_;
  std::unique_ptr<apply::CommandApplier> next_;
};

}  // namespace cairn::etcd

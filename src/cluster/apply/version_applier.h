// VersionApplier: stores the versions that the members publish. When the log proposes a version, it
// accepts it only if all members support it as of this entry. It stops the replica before a version
// that this program does not support. docs/operating/versions.md gives the reasons.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/membership/cluster.h"
#include "src/cluster/version/versions.h"
#include "src/store/auth/directory.h"

namespace cairn::apply {

class VersionApplier final : public CommandApplier {
 public:
  VersionApplier(version::Versions& versions, membership::Cluster& cluster, auth::Directory& users,
                 std::unique_ptr<CommandApplier> next)
      : versions_(versions), cluster_(cluster), users_(users), next_(std::move(next)) {}
  Result<std::string> Apply(Context& context, command::Kind kind, std::string_view body) override;

 private:
  Result<std::string> Publish(Context& context, std::string_view body);
  Result<std::string> Agree(Context& context, std::string_view body);
  Result<std::string> Rehearse(Context& context, std::string_view body);

  version::Versions& versions_;
  membership::Cluster& cluster_;
  auth::Directory& users_;
  std::unique_ptr<CommandApplier> next_;
};

}  // namespace cairn::apply

// VersionApplier: first in the chain. It stores the versions that the members publish. When the log
// proposes a version, it accepts it only if all members support it as of this entry. It stops the
// replica before a version that this program does not support. docs/versions.md gives the reasons.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/etcd/state/applier.h"
#include "src/version/versions.h"

namespace cairn::etcd {

class VersionApplier final : public CommandApplier {
 public:
  VersionApplier(version::Versions& versions, const membership::Cluster& cluster,
                 std::unique_ptr<CommandApplier> next)
      : versions_(versions), cluster_(cluster), next_(std::move(next)) {}
  Result<std::string> Apply(ApplyContext& context, command::Kind kind,
                            std::string_view body) override;

 private:
  Result<std::string> Publish(ApplyContext& context, std::string_view body);
  Result<std::string> Agree(ApplyContext& context, std::string_view body);
  Result<std::string> Rehearse(ApplyContext& context, std::string_view body);

  version::Versions& versions_;
  const membership::Cluster& cluster_;
  std::unique_ptr<CommandApplier> next_;
};

// The rehearsal's command.
std::string RehearsedPut(std::string_view key, std::string_view value);

// What is said to whoever starts an older program.
Status DoesNotSpeak(version::Version agreed, version::Range speaks);

}  // namespace cairn::etcd

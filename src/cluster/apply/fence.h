// The fence keeps a cluster from taking writes while its site must not (site.h).
//
// It is an alarm in each store. So each store stops at one entry of its own log, and no member can
// acknowledge a later write.
#pragma once

#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/cluster/apply/kind_applier.h"
#include "src/cluster/version/versions.h"
#include "src/store/alarm/alarms.h"

namespace cairn::apply {

inline constexpr version::Version kSites = version::kSixth;

bool IsFenced(const mvcc::Store& store);
// All that are raised, except the fence.
std::vector<alarm::Alarm> AlarmsToDisarm(const alarm::Alarms& alarms);
// The answer to a write while the fence is raised. It says why.
Status FencedError(const alarm::Alarms& alarms);
// For stores with etcd's commands: whether the fence, which is raised, refuses this one.
bool FenceRefuses(const alarm::Alarms& alarms, command::Kind kind, std::string_view body);

// Keeps the site's record, and the first group's own fence.
class SiteApplier final : public CommandApplier {
 public:
  SiteApplier(const version::Versions& versions, alarm::Alarms& alarms,
              std::unique_ptr<CommandApplier> next)
      : versions_(versions), alarms_(alarms), next_(std::move(next)) {}

  Result<std::string> Apply(Context& context, command::Kind kind, std::string_view body) override;

 private:
  const version::Versions& versions_;
  alarm::Alarms& alarms_;
  const std::unique_ptr<CommandApplier> next_;
};

}  // namespace cairn::apply

// The commands that a member proposes for every kind of store: alarms, compaction, and the time
// that leases have left.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "src/cluster/apply/kind_applier.h"
#include "src/store/alarm/alarms.h"
#include "src/store/lease/lessor.h"

namespace cairn::apply {

// Applies these commands with empty replies, and refuses all others.
class CommonApplier final : public CommandApplier {
 public:
  CommonApplier(alarm::Alarms& alarms, lease::Lessor& lessor) : alarms_(alarms), lessor_(lessor) {}
  Result<std::string> Apply(Context& context, command::Kind kind, std::string_view body) override;

 private:
  alarm::Alarms& alarms_;
  lease::Lessor& lessor_;
};

// A state machine that builds its own replies calls these functions instead.

// Returns the alarm that is now raised, even if it was raised before, or the one that was disarmed.
Result<std::optional<alarm::Alarm>> ApplyAlarm(Context& context, alarm::Alarms& alarms,
                                               std::string_view body);
Status ApplyCompaction(Context& context, std::string_view body);
Status ApplyLeaseCheckpoint(Context& context, lease::Lessor& lessor, std::string_view body);

// Refuses a command that reads or changes data while the alarm CORRUPT is raised.
Status CorruptCluster();
// Refuses a leader's decision about leases in a later term. The next leader has promised more time.
Status OfAnotherTerm();

}  // namespace cairn::apply

// AlarmApplier: refuses the commands that a raised alarm forbids (docs/formats/commands.md). It
// also raises and disarms alarms. It comes first in the chain.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "src/alarm/alarms.h"
#include "src/etcd/state/applier.h"

namespace cairn::etcd {

class AlarmApplier final : public CommandApplier {
 public:
  AlarmApplier(alarm::Alarms& alarms, std::unique_ptr<CommandApplier> next)
      : alarms_(alarms), next_(std::move(next)) {}
  Result<std::string> Apply(ApplyContext& context, command::Kind kind,
                            std::string_view body) override;

 private:
  Result<std::string> ApplyAlarm(ApplyContext& context, std::string_view body);

  alarm::Alarms& alarms_;
  std::unique_ptr<CommandApplier> next_;
};

// The body of the command that raises the alarm, and of the one that disarms it.
std::string EncodeActivation(const alarm::Alarm& alarm);
std::string EncodeDeactivation(const alarm::Alarm& alarm);

// Appends the field `alarms` of an AlarmResponse.
void AppendAlarms(std::span<const alarm::Alarm> alarms, std::string* to);

}  // namespace cairn::etcd

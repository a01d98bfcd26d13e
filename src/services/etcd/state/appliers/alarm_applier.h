// AlarmApplier: refuses the commands that a raised alarm forbids
// (docs/reference/formats/records.md#commands). It also raises and disarms alarms.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "src/cluster/apply/kind_applier.h"
#include "src/store/alarm/alarms.h"

namespace cairn::etcd {

class AlarmApplier final : public apply::CommandApplier {
 public:
  AlarmApplier(alarm::Alarms& alarms, std::unique_ptr<apply::CommandApplier> next)
      : alarms_(alarms), next_(std::move(next)) {}
  Result<std::string> Apply(apply::Context& context, command::Kind kind,
                            std::string_view body) override;

 private:
  Result<std::string> ApplyAlarm(apply::Context& context, std::string_view body);

  alarm::Alarms& alarms_;
  std::unique_ptr<apply::CommandApplier> next_;
};

// Appends the field `alarms` of an AlarmResponse.
void AppendAlarms(std::span<const alarm::Alarm> alarms, std::string* to);

}  // namespace cairn::etcd

// What the members' reports say about the cluster's settings.
#pragma once

#include <string_view>
#include <vector>

#include "src/cluster/monitor/risks.h"
#include "src/operations/settings/calls.h"

namespace cairn::config {
class SettingRules;
}

namespace cairn::settings {

// The members whose flags give the setting another value than `value`.
std::vector<frontend::OwnValue> OtherValues(const config::SettingRules& rules,
                                            const cairnpb::Report& report, std::string_view name,
                                            std::string_view value);
// Members that differ, settings that a member cannot use, and those that wait after a restore.
void AddSettingRisks(const config::SettingRules& rules, const cairnpb::Report& report,
                     monitor::Risks* risks);

}  // namespace cairn::settings

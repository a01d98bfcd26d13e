// The requests that `cairn fs` and `cairn apply` both make: from people's words, and on to the cluster.
#pragma once

#include <optional>
#include <string>
#include <string_view>

#include "src/services/frontend/command.h"
#include "src/services/mount/wiring/calls.h"

namespace cairn::mount {

// `keep` is a rule, default or none. `every` may be empty.
Result<Schedule> ParseSchedule(std::string_view keep, std::string_view every);
std::string ScheduleText(const Schedule& schedule);
OperatorRequest ScheduleRequest(const std::string& file_system, const Schedule& schedule);

// In its normal form. Nothing: no subtree can have it.
std::optional<std::string> ParseSubtreePath(std::string_view text);
// "UID:GID", or one number for both.
Result<SubtreeOwner> ParseOwner(std::string_view text);

// Waits until the work is done, however many calls that takes.
Result<OperatorAnswer> Perform(frontend::RootClient& cluster, OperatorRequest request);

}  // namespace cairn::mount

// Tells whether the mounts of a paused file system have saved everything
// (docs/internals/mount.md#the-pause-before-a-hand-over).
#pragma once

#include <string>
#include <string_view>

#include "src/services/mount/machine/machine.h"

namespace cairn::mount {

// Whether the pause still needs this session's op::Paused.
bool HoldsPauseUp(const Head& head, const Session& session);
// Names the first mount that holds the pause up, and the remedy. Empty if no mount does.
std::string DescribeUnpaused(const Machine& machine, std::string_view file_system);

}  // namespace cairn::mount

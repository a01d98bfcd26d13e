// The schedule rests while the cluster takes no writes (docs/operating/standby.md). A standby's
// settings name the followed site's repository, and its own data must not get there.
#pragma once

#include <memory>

#include "src/operations/backups/wiring/scheduling.h"

namespace cairn::backup {

// As Scheduling::Make.
std::unique_ptr<Scheduling> MakeFencedScheduling(const frontend::Process& process);

}  // namespace cairn::backup

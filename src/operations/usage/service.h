// The space and the quota of everything in the cluster: for `cairn usage`, the console and the metrics.
#pragma once

#include <functional>
#include <memory>

#include "src/services/frontend/service.h"

namespace cairn::usage {

// The command and the setting.
frontend::Service AsService();
// On the first group's loop. `report` gives that of the status.
std::unique_ptr<frontend::Running> ServeUsage(const frontend::Process& process,
                                              std::function<cairnpb::Report()> report);

}  // namespace cairn::usage

// Joins what the members tell about the ports of stores.
#pragma once

#include <map>

#include "src/cluster/monitor/finding.h"
#include "src/cluster/monitor/stores.h"

namespace cairn::monitor {

// Does nothing for a store without a port.
void DescribePort(const Observation& seen, const Observation::Store& store,
                  const std::map<NodeId, Holder>& members, cairnpb::Store* to);

void CheckStorePorts(const cairnpb::Report& report, Findings& found);

}  // namespace cairn::monitor

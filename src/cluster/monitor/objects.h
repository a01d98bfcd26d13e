// Finds problems with the disks and the copies of objects.
#pragma once

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/finding.h"

namespace cairn::monitor {

void CheckObjects(const cairnpb::Report& report, Findings& found);
// What may fail, and how far erasure coding is.
std::string CodingLine(const cairnpb::Objects& objects);

}  // namespace cairn::monitor

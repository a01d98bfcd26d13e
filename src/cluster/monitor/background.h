// Background jobs in a report. The monitor knows none of them: it lists what members tell.
#pragma once

#include <string>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/background/report.h"

namespace cairn::monitor {

void AddBackground(const background::JobReports& jobs, cairnpb::Vitals* vitals);
void MergeBackground(const std::string& member, const cairnpb::Vitals& vitals,
                     cairnpb::Report* report);
// A sentence for each job that runs or fails now.
std::vector<std::string> BackgroundLines(const cairnpb::Report& report);

}  // namespace cairn::monitor

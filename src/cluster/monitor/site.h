// The part of the status for a cluster that takes no writes (docs/operating/standby.md).
#pragma once

#include <string>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "src/cluster/monitor/finding.h"
#include "src/cluster/monitor/promises.h"
#include "src/cluster/monitor/risks.h"

namespace cairn::monitor {

// The name of the background job that follows, promotes and hands over.
inline constexpr char kSiteJob[] = "follow or switch sites";

// A standby is as far as its slowest member. The report must have its time.
void MergeSite(const cairnpb::Vitals& vitals, cairnpb::Report* report);
// Such as "a standby, 12 s behind, at the backup 7". The report has a site.
std::string SiteLine(const cairnpb::Report& report);
bool IsStandby(const cairnpb::Report& report);
std::vector<Evidence> EvidenceOfStandby(const cairnpb::Report& report);
std::vector<Evidence> EvidenceOfOnlySite(const Teller& teller);
// For a hand-over that has begun, while the cluster still takes writes.
void AddRiskOfHandOver(const Tellers& tellers, Risks* risks);
// Call it last: it also removes the findings that are normal in a standby.
void CheckSite(const cairnpb::Report& report, Findings& found);

}  // namespace cairn::monitor

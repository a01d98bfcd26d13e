// The commands that end attempts, and that make tasks run again.
#pragma once

#include <string>

#include "proto/cairn/jobs.pb.h"

namespace cairn::jobs {

class JobEntry;

// Which limit it exceeds, for the user; empty if none. This depends on no record.
std::string FaultOfReport(const jobspb::Report& report);
// The report has no fault. `lives`: its session has not ended.
jobspb::Reply::Verdict TakeReport(JobEntry& entry, const jobspb::Report& report, bool lives);
void FailRunningJob(JobEntry& entry, const jobspb::Command::Fail& fail);
void LoseMaps(JobEntry& entry, const jobspb::Command::Lose& lose);

}  // namespace cairn::jobs

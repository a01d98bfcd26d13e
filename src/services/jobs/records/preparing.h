// The commands that make a job, and freeze its files.
#pragma once

#include <cstdint>

#include "src/services/jobs/records/entry.h"

namespace cairn::jobs {

// Whether it is within the limits. This depends on no record.
bool IsWellFormedStep(const jobspb::Prepare& step);
// A step that meets trouble abandons its job. `full`: the alarm NOSPACE is raised.
jobspb::Reply PrepareJob(JobEntry& entry, const jobspb::Prepare& step, bool full);
void AbandonJob(JobEntry& entry, uint64_t id);

}  // namespace cairn::jobs

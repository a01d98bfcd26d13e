// The commands that end a job, and that remove what it leaves.
#pragma once

#include <cstdint>
#include <memory>

#include "src/services/jobs/records/entry.h"

namespace cairn::jobs {

// It takes several turns if the job has many parts, and finishes the entry. Readers see the store as
// it was until then.
std::unique_ptr<apply::LongWork> Publish(JobEntry& entry, uint64_t id);
jobspb::Trouble KillJob(JobEntry& entry, const jobspb::Command::Kill& kill);
// Each does some steps.
void CleanJob(JobEntry& entry, uint64_t id);
void ForgetJob(JobEntry& entry, uint64_t id);

}  // namespace cairn::jobs

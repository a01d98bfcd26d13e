// The half of `cairn job` that talks to a cluster.
#pragma once

#include "src/services/frontend/command.h"
#include "src/services/jobs/local/display.h"
#include "src/services/jobs/spec/options.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

// The folder for the temporary objects of a job with any s3:// path. Empty for a local job.
std::string StagingFolderOf(const Spec& spec);
// `cairn job run` for such a job.
int RunOnCluster(const frontend::Invocation& invocation, const RunOptions& options,
                 const Spec& spec, Display& display);
// The other verbs.
Result<int> ManageJobs(const frontend::Invocation& invocation);

}  // namespace cairn::jobs

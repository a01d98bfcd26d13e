// The half of `cairn job` that talks to a cluster. Both return the exit status.
#pragma once

#include "src/services/common/command.h"
#include "src/services/jobs/spec/options.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

// `cairn job run` with s3:// paths. Shipped files may be local, relative to the current folder.
int RunOnCluster(const frontend::Invocation& invocation, const RunOptions& options,
                 const Spec& spec);
// The other verbs.
Result<int> ManageJobs(const frontend::Invocation& invocation);

}  // namespace cairn::jobs

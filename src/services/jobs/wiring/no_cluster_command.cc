#include "src/services/jobs/wiring/cluster_command.h"

namespace cairn::jobs {

int ManageJobs(const frontend::Invocation&) {
  return frontend::Complain("this version runs jobs only on local files", kNotSubmitted);
}

int RunOnCluster(const frontend::Invocation& invocation, const RunOptions&, const Spec&) {
  return ManageJobs(invocation);
}

}  // namespace cairn::jobs

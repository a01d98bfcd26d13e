// What both runners do around a job. Input that the tasks cannot read is first copied to a temporary
// folder, and such output is copied from there. A total order begins with a job that samples the keys.
#pragma once

#include <functional>
#include <string>

#include "src/services/jobs/local/display.h"
#include "src/services/jobs/local/file_tree.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

struct Runner {
  Display& display;
  FileTree& tree;       // that its tasks read and write
  std::string staging;  // a folder in it, which the caller removes; it need not exist
  // Runs a job whose paths are all in `tree`. Returns the exit status, and has told of any failure.
  std::function<int(const Spec&, Counters*)> run;
  bool has_staged = false;  // set once `staging` may have files
};

// Likewise for any job.
int RunStaged(Runner& runner, const Spec& spec, Counters* counters);

}  // namespace cairn::jobs

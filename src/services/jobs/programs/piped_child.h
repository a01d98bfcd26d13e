// One child process with pipes for its stdin, stdout and stderr.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/env/posix/child.h"
#include "src/env/time.h"
#include "src/services/jobs/core/programs.h"
#include "src/services/jobs/programs/confinement.h"
#include "src/services/jobs/programs/stderr_log.h"
#include "src/services/jobs/spec/pipes.h"

namespace cairn::jobs {

struct ChildRules {
  // Higher ones are how shells and sandboxes report a signal.
  static constexpr int kAnyStatus = 128;

  std::string subject;  // "the mapper `cat`"
  int highest_good_status = 0;
  env::Duration timeout{0};
  std::string reporter_prefix = "reporter:";
  // If there are any, the child reports their ends on kStageReportDescriptor.
  std::vector<PipeStage> stages = {};
  bool is_grep = false;   // so status 1 is no failure
  bool pipefail = true;   // a failed stage is an error, and not a warning
  std::string task = {};  // "map 3", for that warning
  Confinement* confinement = nullptr;
  ProgramFolders folders = {};
  // Advice after a bad exit status, or nothing. May be null.
  std::function<std::string(int status, bool wrote_stderr)> advise = {};
};

// It sets descriptors 0 to 2 of `options`. `log` and `progress` outlive the result.
Result<std::unique_ptr<Program>> StartPipedChild(env::posix::ChildOptions options, ChildRules rules,
                                                 StderrLog& log, const Progress& progress);

// Runs it without input, and drops its output.
Status RunPipedChild(env::posix::ChildOptions options, ChildRules rules, const Progress& progress);

}  // namespace cairn::jobs

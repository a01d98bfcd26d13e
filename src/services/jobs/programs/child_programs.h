// ChildPrograms: the programs of an attempt, as child processes. They may go on to serve further
// attempts of the same job, in the same folder.
//
// Errors name the program and the cause, often a cure, and end with the last lines of its stderr.
// Besides those of `Program`, Start returns FailedPrecondition if the program cannot run on this
// machine: it is missing, or its interpreter is.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/services/jobs/core/programs.h"
#include "src/services/jobs/spec/spec.h"
#include "src/services/jobs/spec/variables.h"

namespace cairn::env::posix {
class Guardian;
}

namespace cairn::jobs {

class Confinement;

inline constexpr size_t kKeptStderrBytes = 64 << 10;

// Where and how processes run. Paths are absolute. The pointers may be null, and must outlive them.
struct ProgramSetting {
  // NAME=VALUE, with PATH. The task's variables and TMPDIR are added, and win.
  std::vector<std::string> environment;
  // The folder that StageShipped has filled. May be empty if nothing is shipped.
  std::string shipped;
  // Where the user gave the command, if that is on this machine. Only for messages.
  std::string callers_folder;
  Confinement* confinement = nullptr;
  env::posix::Guardian* guardian = nullptr;
};

// The thread that calls Start must block or ignore SIGPIPE, as those of env::Worker do.
class ChildPrograms : public Programs {
 public:
  // `folder` must not exist, but its parent must. The first Start makes it, and the destructor
  // removes it with all that the programs left there. `spec` must outlive this object.
  static std::unique_ptr<ChildPrograms> Make(const Spec& spec, const TaskIdentity& task,
                                             std::string folder, ProgramSetting setting);

  // Removes what the programs have left in the folder. None of their processes may be left. False:
  // the folder is not as it was, and this object must be destroyed.
  [[nodiscard]] virtual bool Reset() = 0;
  // After Reset: from now on, they are the programs of this attempt.
  virtual void Continue(const TaskIdentity& task) = 0;

  // Any thread may call these two.
  // The last kKeptStderrBytes of all its programs, without the reporter's lines.
  virtual std::string StderrTail() const = 0;
  // The text of the last `reporter:status:` line.
  virtual std::string ReportedStatus() const = 0;
};

}  // namespace cairn::jobs

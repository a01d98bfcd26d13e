// Confinement: puts a sandbox and limits around the processes of an attempt.
#pragma once

#include <memory>
#include <string>

#include "src/base/status.h"
#include "src/env/posix/child.h"

namespace cairn::jobs {

// Absolute paths, which must be the same inside the sandbox. They all exist.
struct ProgramFolders {
  std::string writable;   // has the working directory and TMPDIR
  std::string read_only;  // the shipped files; may be empty

  friend bool operator==(const ProgramFolders&, const ProgramFolders&) = default;
};

// A program that was started, here or in a sandbox.
class StartedProgram {
 public:
  virtual ~StartedProgram() = default;
  // Becomes readable when the program has ended. For poll.
  virtual int descriptor() const = 0;
  // Kills the program if it still runs, and all that it has started. Call it once. An error says why
  // it has no exit status, and continues "the mapper ...".
  virtual Result<env::posix::ChildExit> End() = 0;
};

// As a child of the calling thread. FailedPrecondition: exec has failed.
Result<std::unique_ptr<StartedProgram>> StartAsChild(const env::posix::ChildOptions& options);

// Called on the task's thread. Two processes may run at once: a mapper and a combiner.
class Confinement {
 public:
  virtual ~Confinement() = default;
  // `child.program` is an absolute path, and `child.folder` the working directory. Descriptors 0, 1
  // and 2 are set. The confinement outlives the result.
  virtual Result<std::unique_ptr<StartedProgram>> Start(const ProgramFolders& folders,
                                                        env::posix::ChildOptions child) = 0;
  // Called about once a second while a process runs, and after each has ended. An error ends the
  // process, and is given as the cause. It continues "the mapper ...": "used over 1 GiB of memory".
  // ResourceExhausted: that is not the program's fault, and the message stands alone.
  virtual Status Check() = 0;
  // Whether programs can see this absolute path. Messages must tell nothing about others.
  virtual bool Shows(const ProgramFolders& /*folders*/, const std::string& /*path*/) const {
    return true;
  }
};

}  // namespace cairn::jobs

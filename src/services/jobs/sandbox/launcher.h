// Launcher: the first process of a sandbox. It starts programs there, one after another, because a
// new sandbox costs several times more than a small program. It is this binary, started by bwrap.
//
// After each program it kills all other processes, and empties the folders in memory. Only then does
// it report the end, and whether the sandbox is as good as new. Programs can neither signal nor trace
// it. When it dies, the kernel kills them all.
//
// The messages pass between two processes of the same binary, so they have no versions.
#pragma once

#include <memory>
#include <string_view>

#include "src/base/status.h"
#include "src/env/posix/child.h"
#include "src/services/jobs/programs/confinement.h"
#include "src/services/jobs/sandbox/bubblewrap.h"

namespace cairn::jobs {

// If this is the only argument of the binary, its main() must return RunLauncher().
inline constexpr std::string_view kLauncherArgument = "--launcher-of-sandbox";
int RunLauncher();

// The worker's side. The thread that has started it must outlive its programs.
class Launcher {
 public:
  // `process` says how bwrap runs, without a command and descriptors. The destructor kills all.
  static Result<std::unique_ptr<Launcher>> Start(const Bubblewrap& bubblewrap,
                                                 const ProgramFolders& folders,
                                                 uint64_t memory_bytes,
                                                 env::posix::ChildOptions process);

  // Whether it may launch: all programs have ended and left nothing, and it lives.
  bool IsClean();
  // Of `program`, only the command, environment, folder, descriptors and limits count.
  Status Launch(const env::posix::ChildOptions& program);
  // These two are as for a StartedProgram. Death by a signal shows as a shell reports it.
  int descriptor() const { return socket_.get(); }
  Result<env::posix::ChildExit> End();

 private:
  Launcher() = default;

  env::posix::Descriptor socket_;
  env::posix::Descriptor errors_;  // bwrap's stderr
  std::unique_ptr<env::posix::Child> bwrap_;
  bool clean_ = true;
};

}  // namespace cairn::jobs

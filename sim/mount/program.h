// Program: a process on a mount. It makes random calls on a few names, so that mounts collide.
#pragma once

#include <array>
#include <optional>
#include <set>
#include <string>

#include "sim/mount/model_kernel.h"

namespace cairn::sim::fs {

// Races need calls at the same time, and timeouts need pauses. So all programs work in short storms.
inline constexpr env::Duration kStorm = env::milliseconds(25);

// The choices of a seed.
struct Habits {
  env::Duration UntilStorm(env::Time now) const { return period - now.since_start % period; }

  size_t files = 3;  // names in each directory
  size_t directories = 2;
  double changing = 0.5;    // the share of calls that may change something
  double deeper = 0.3;      // the chance that a path goes on
  uint64_t locking = 1;     // the percentage of calls that take a file lock
  env::Duration period{1};  // of the storms
  std::string stem{};       // all names begin with it
  double by_handle = 0;     // the chance that a call takes a file handle in place of a path
  bool dirsync = false;     // of the mounts
};

inline constexpr size_t kTrialBytes = 100;  // of Act::kWrite

// The calls of which a trial is staged. A name lies in the root.
enum class Act {
  kMake,      // a directory
  kNest,      // makes NAME/sub, and stays there
  kMoveHere,  // moves NAME to where kNest has led
  kLockOrUnlock,
  kSyncOther,  // opens NAME, and syncs it
  kOpen,       // the file for the acts below
  kWrite,
  kPunch,
  kStat,
  kSync,
};

class Program {
 public:
  struct Place {
    size_t kernel_number;
    Device& device;
    ModelKernel& kernel;
    PlainTree& tree;
    Violations& violations;
    Counts& counts;
  };

  Program(const Place& place, const Habits& habits, uint64_t owner);

  // Works until Stop, and then closes its files.
  void Work() { main_.emplace(Loop()).Start(); }
  void Stop() { stopping_ = true; }
  // Reads the whole tree once. Any error is a violation.
  void Survey() { main_.emplace(Visit(place_.kernel.root())).Start(); }
  // Changes the root once.
  void Touch() { main_.emplace(TouchRoot()).Start(); }
  void Play(Act act, const std::string& name) { main_.emplace(Perform(act, name)).Start(); }
  bool done() const { return !main_ || main_->done(); }

 private:
  using InodePtr = ModelKernel::InodePtr;
  using File = ModelKernel::File;

  env::Duration ThinkTime();
  Routine Loop();
  Routine Visit(InodePtr directory);
  Routine TouchRoot();
  Routine Perform(Act act, std::string name);
  Routine Nest(Syscall& call, std::string name);
  Syscall Begin(const std::string& name);
  void End(const Syscall& call, int error);

  std::string AnyName(bool directory);
  std::set<std::string> AllNames() const;
  // Walks to some directory. `deep`: as far as it can.
  Routine Walk(Syscall& call, InodePtr* directory, bool deep = false);
  // Walks to some inode, or takes its handle.
  Routine Find(Syscall& call, InodePtr* inode);
  Routine FindByHandle(Syscall& call, InodePtr* inode);

  Routine Look(Syscall& call);
  Routine ChangeNames(Syscall& call);
  Routine ChangeAttributes(Syscall& call);
  Routine Open(Syscall& call, File& file);
  Routine Use(Syscall& call, File& file);
  Routine Write(Syscall& call, File& file);
  Routine LockOrUnlock(Syscall& call);

  const Place place_;
  const Habits habits_;
  const uint64_t owner_;
  Random random_;
  bool stopping_ = false;
  std::array<File, 2> files_;
  InodePtr nest_;
  File locked_file_;
  mount::FileLock lock_;
  SessionId locked_in_;
  std::optional<Routine> main_;
};

}  // namespace cairn::sim::fs

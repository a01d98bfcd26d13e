// Orphans: the processes that programs have left behind, such as daemons. A local job has no sandbox
// that would end them. So while there is one, no folder of an attempt may serve another attempt.
#pragma once

#include <mutex>
#include <set>

#include "src/env/posix/descriptor.h"

namespace cairn::jobs {

class Orphans {
 public:
  // From now on, the kernel makes orphans children of the main thread. Call it on that thread, which
  // must start no child while this object lives.
  Orphans();
  Orphans(const Orphans&) = delete;
  Orphans& operator=(const Orphans&) = delete;
  ~Orphans();

  // Reaps those that have ended. False: one still runs, or the kernel does not tell. Any thread may
  // call it.
  bool ReapAll();

 private:
  std::mutex mutex_;
  env::posix::Descriptor children_;  // their list in /proc
  std::set<int> earlier_;            // children that are no orphans
};

}  // namespace cairn::jobs

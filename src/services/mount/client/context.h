// Context: the things that all parts of a client use.
#pragma once

#include <utility>

#include "src/base/lifetime.h"
#include "src/env/executor.h"
#include "src/services/mount/client/kernel.h"
#include "src/services/mount/client/options.h"
#include "src/services/mount/client/snapshot_inodes.h"

namespace cairn::mount {

struct Context {
  // The task does not run if the client is gone by then.
  template <class Task>
  void After(env::Duration delay, Task task) {
    executor.Schedule(executor.Now() + delay, lifetime.Guard(std::move(task)));
  }

  env::Executor& executor;
  Kernel& kernel;
  const ClientOptions options;
  ClientStats stats{};
  SnapshotInodes snapshot_inodes{};
  Lifetime lifetime{};
};

}  // namespace cairn::mount

// WorkerPools: the threads behind a loop's workers. A Worker is a queue, and all workers of one
// name share a few threads, at which they take turns job by job. So a thousand stores need hardly
// more threads than one, and a job never waits for work of another kind.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/env/executor.h"
#include "src/env/guarded.h"

namespace cairn::env::posix {

class ThreadPool;

class WorkerPools {
 public:
  // The most threads for one name. Another thread starts only when a job finds all others busy.
  static constexpr size_t kMostOrdinary = 16;
  static constexpr size_t kMostBackground = 4;

  // `executor` must outlive the worker, which posts each `done` to it. The threads handle no
  // signals, and end with the last worker of their name. ps and top show the first 15 characters of
  // `name`. Background workers have a higher nice value, which Linux applies per thread. They get
  // about a tenth of a CPU that the loop also wants, and all of an idle one.
  std::unique_ptr<Worker> NewWorker(Executor& executor, std::string_view name, Priority priority);

 private:
  // Lanes use those of their main loop.
  Guarded<std::map<std::pair<std::string, Priority>, std::weak_ptr<ThreadPool>>> pools_;
};

}  // namespace cairn::env::posix

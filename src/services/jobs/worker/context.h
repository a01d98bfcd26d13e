// The state that a worker's parts share, and their way to a thread.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <type_traits>
#include <utility>

#include "src/env/executor.h"
#include "src/objects/chain/caller.h"
#include "src/objects/client/writer.h"
#include "src/services/jobs/worker/scratch.h"
#include "src/services/jobs/worker/worker.h"

namespace cairn::jobs {

// It outlives the worker's jobs and attempts.
struct WorkerContext {
  env::Executor& executor;
  const objects::Writer writer;
  const WorkerOptions options;  // `remove_tree` is set
  const std::string root;       // has the folders of jobs and attempts
  objects::Caller caller;
  DiskBudget disk{writer.env.files, root, options.disk_bytes, options.free_bytes};
  // Reads map files for other workers, and removes those that are no longer needed.
  std::unique_ptr<env::Worker> keeper = executor.NewWorker("map-files", env::Priority::kOrdinary);
  env::Address address = {};
  uint64_t folders = 0;

  // No name is used twice, so a late removal cannot hit a newer folder.
  std::string NewFolder(const char* kind) {
    return root + "/" + kind + "-" + std::to_string(++folders);
  }
};

// Runs `work` on the thread, and gives its result to `then` on the loop.
template <class Work, class Then>
void RunOnThread(env::Worker& thread, Work work, Then then) {
  auto result = std::make_shared<std::optional<std::invoke_result_t<Work&>>>();
  thread.Run([result, work = std::move(work)]() mutable { result->emplace(work()); },
             [result, then = std::move(then)]() mutable { then(std::move(**result)); });
}

// Shared by the steps of one attempt. Only `thread` uses `files`, which outlive all its work.
struct AttemptTools {
  WorkerContext& context;
  env::Worker& thread;
  ScratchFiles& files;
};

}  // namespace cairn::jobs

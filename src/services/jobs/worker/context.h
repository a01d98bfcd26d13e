// The state that a worker's parts share, and their way to a thread.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "src/base/log.h"
#include "src/env/log_limit.h"
#include "src/env/routine.h"
#include "src/env/worker.h"
#include "src/objects/chain/caller.h"
#include "src/objects/client/writer.h"
#include "src/services/jobs/worker/encrypted_files.h"
#include "src/services/jobs/worker/scratch.h"
#include "src/services/jobs/worker/worker.h"

namespace cairn::jobs {

// It outlives the worker's jobs and attempts.
struct WorkerContext {
  env::Executor& executor;
  const objects::Writer writer;
  const WorkerOptions options;  // `remove_tree` is set
  const std::string root;       // has the folders of jobs and programs
  objects::Caller caller;
  EncryptedFiles files{writer.env.files, root};
  DiskBudget disk{writer.env.files, root, options.disk_bytes, options.free_bytes};
  // Reads map files for other workers, and removes those that are no longer needed.
  std::unique_ptr<env::Worker> keeper = executor.NewWorker("map-files", env::Priority::kOrdinary);
  env::Address address = {};
  uint64_t folders = 0;
  std::map<std::string_view, env::LogLimit> log_limits = {};  // by message

  // No name is used twice, so a late removal cannot hit a newer folder.
  std::string NewFolder(const char* kind) {
    return root + "/" + kind + "-" + std::to_string(++folders);
  }
  // For a request that will be repeated.
  void NoteOutage(std::string_view message, const Status& why) {
    if (const auto left_out = log_limits[message].Allow(executor.Now())) {
      log::Info(message, {{"error", why}, {"left_out", *left_out}});
    }
  }
};

// Shared by the steps of one attempt. Only `thread` uses `files`, which outlive all its work.
struct AttemptTools {
  // `work` may outlive the routine that waits for it, so it must not refer to that one's variables.
  template <class Work>
  auto Run(Work&& work) const {
    return env::OnWorker(thread, std::forward<Work>(work));
  }

  WorkerContext& context;
  env::Worker& thread;
  ScratchFiles& files;
};

}  // namespace cairn::jobs

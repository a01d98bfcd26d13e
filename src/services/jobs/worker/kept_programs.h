// KeptPrograms: the programs of a slot, with their folder and their sandbox. They pass from one
// attempt to the next, if the first has succeeded, and both have the same job and limit of memory.
// Use it on the slot's thread, or after that has ended.
#pragma once

#include <cstdint>
#include <memory>
#include <string>

#include "src/base/status.h"
#include "src/env/file.h"
#include "src/services/jobs/worker/worker.h"

namespace cairn::jobs {

class KeptPrograms {
 public:
  // `options` outlive it, and have `remove_tree`.
  explicit KeptPrograms(const WorkerOptions& options) : options_(options) {}

  // `setup.folder` is a new name. It is made through `files`, or else replaced by the kept folder.
  // The result is valid until the next call of any method. ResourceExhausted: the machine's fault.
  Result<AttemptPrograms*> Lend(env::FileSystem& files, AttemptSetup& setup);
  // Ends each Lend, also one that has failed.
  void TakeBack(bool succeeded);
  // Ends the programs if they are this job's, and not lent.
  void EndJob(const std::string& job_folder);

 private:
  void Discard();

  const WorkerOptions& options_;
  std::string job_folder_;  // unlike the job's id, it is another one in each session
  uint64_t memory_bytes_ = 0;
  std::string folder_;  // empty: there is none
  std::unique_ptr<AttemptPrograms> programs_;
  bool lent_ = false;
};

}  // namespace cairn::jobs

#include "src/services/jobs/worker/kept_programs.h"

#include <utility>

#include "src/base/mutation.h"
#include "src/services/jobs/worker/job.h"

namespace cairn::jobs {

Result<AttemptPrograms*> KeptPrograms::Lend(env::FileSystem& files, AttemptSetup& setup) {
  CHECK(!std::exchange(lent_, true));
  const uint64_t memory_bytes =
      (setup.task.is_map ? setup.spec.map : setup.spec.reduce).memory_bytes;
  const bool same_job = setup.job_folder == job_folder_ || MUTATION("jobs-share-a-sandbox");
  if (programs_ != nullptr && same_job && memory_bytes == memory_bytes_) {
    setup.folder = folder_;
    programs_->Continue(setup);
    return programs_.get();
  }
  Discard();
  job_folder_ = setup.job_folder;
  memory_bytes_ = memory_bytes;
  folder_ = setup.folder;
  if (Status s = files.CreateDirectories(folder_); !s.ok())
    return Status(StatusCode::kResourceExhausted, s.message());
  Result<std::unique_ptr<AttemptPrograms>> made = options_.make_programs(setup);
  if (!made.ok()) return made.status();
  programs_ = *std::move(made);
  return programs_.get();
}

void KeptPrograms::TakeBack(bool succeeded) {
  lent_ = false;
  if (!succeeded || programs_ == nullptr || !programs_->Reset()) Discard();
}

void KeptPrograms::EndJob(const std::string& job_folder) {
  if (!lent_ && job_folder == job_folder_) Discard();
}

void KeptPrograms::Discard() {
  programs_.reset();
  if (!folder_.empty()) RemoveWorkerFolder(options_, std::exchange(folder_, ""));
}

}  // namespace cairn::jobs

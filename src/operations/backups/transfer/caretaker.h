// Caretaker: prunes and checks the repository of a schedule. It runs beside the backups, so it delays
// none, and it rests for fifty times as long as it works. So its cost does not grow with the
// repository; it only comes round less often.
#pragma once

#include <cstddef>
#include <cstdint>
#include <utility>

#include "src/operations/backups/transfer/schedule.h"

namespace cairn::backup {

class Caretaker {
 public:
  explicit Caretaker(Schedule::Options options) : options_(std::move(options)) {}

  // Does what is due. Call it after each backup, also after a failed one, because the place may be
  // full. An error of the prune or the check is returned until that runs again. It blocks.
  Status Run(Cluster& cluster, const Repository& repository);

 private:
  Status Prune(const Repository& repository, const cairnpb::BackupPlan& plan) const;
  // Returns false if it is too early.
  bool MaybeCheck(Cluster& cluster, const Repository& repository, int64_t now);

  const Schedule::Options options_;
  env::Time next_prune_, next_check_;
  Status pruned_, checked_;
};

}  // namespace cairn::backup

// Compactor: decides which bytes of a file system are worth a copy. Inline data leaves the store,
// chunks of many pieces become one, and the emptiest segments give up their live bytes.
#pragma once

#include <cstdint>

#include "src/services/mount/cleaner/parts.h"

namespace cairn::mount {

class Compactor {
 public:
  // Both outlive it.
  Compactor(const CleanerParts& parts, background::Runner& runner);

 private:
  // Whether it is this member's turn to copy. If so, it also notes what has become due.
  bool TakesTurn();
  env::Routine<Status> MoveUrgent(background::Job& job);
  env::Routine<Status> Compact(background::Job& job);

  const CleanerParts& parts_;
  env::Time next_round_;
  bool inline_due_ = false, compaction_due_ = false;
  int64_t quiet_revision_ = 0;  // the store's, one round before `round_revision_`
  int64_t round_revision_ = 0;
  // A compaction may take hours, and the urgent moves must not wait for it.
  background::Job urgent_, compact_;
};

}  // namespace cairn::mount

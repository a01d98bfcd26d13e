// Compactor: decides which bytes of a file system are worth a copy. Stashes leave the store, chunks
// of many pieces become one, and the emptiest segments give up their live bytes.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "src/library/node/timer.h"
#include "src/services/mount/cleaner/mover.h"

namespace cairn::mount {

class Compactor {
 public:
  // `parts` outlives it.
  explicit Compactor(const CleanerParts& parts);
  // Call it while it is this member's turn to copy.
  void Tick();

 private:
  struct Candidate {
    uint64_t number = 0;
    uint32_t live = 0;
    uint32_t length = 0;
  };

  void BeginUrgent();
  void BeginSlow();
  void Survey(const std::string& from);
  void EmptyCandidates();

  const CleanerParts& parts_;
  // A slow pass may take hours, and the urgent ones must not wait for it.
  Mover urgent_, slow_;
  env::Time next_round_;
  bool stashes_due_ = false, untidy_due_ = false, dead_due_ = false;
  int64_t quiet_revision_ = 0;  // the store's, one round before `round_revision_`
  int64_t round_revision_ = 0;
  std::optional<std::vector<Candidate>> candidates_;  // during a survey
  node::Timer survey_;
};

}  // namespace cairn::mount

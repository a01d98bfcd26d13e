// WriteWindow: how much a busy leader may have uncommitted beside a quiet group that writes. That
// group's entries wait behind it, in the log and in the connections.
//
// A place in the window is free as soon as its entry is committed, which needs no further command.
// So a full window cannot block itself.
//
// A fixed window would limit the rate of members that are far apart, or have slow disks, and leave
// their loops idle. So it grows with the time of the quickest commit.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>

#include "src/env/time.h"
#include "src/raft/types.h"

namespace cairn::replica {

class WriteWindow {
 public:
  struct Size {
    uint64_t entries = 0;
    size_t bytes = 0;
  };
  Size size() const;

  // Call it in each turn in which the window applies. `last`: the newest command in the leader's log.
  void Watch(raft::EntryId last, LogIndex committed, env::Time now);

 private:
  struct Probe {
    raft::EntryId id;
    env::Time appended;
  };
  std::optional<Probe> probe_;  // the commit that is being timed
  raft::EntryId last_;
  env::Time watched_, forget_at_;
  int commits_ = 0;  // timed since the quickest was last forgotten
  env::Duration quickest_{0}, latest_{0};
};

}  // namespace cairn::replica

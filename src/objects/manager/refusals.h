// Refusals: the disks that could not write a pulled file. The records do not say how much of its
// reserve a full disk has left, so the manager tries it, and then leaves it alone for a while.
#pragma once

#include <cstdint>
#include <map>
#include <vector>

#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/objects/ledger/placement.h"

namespace cairn::objects {

class Refusals {
 public:
  // Takes the outcome of each pull. The wait doubles with each refusal in a row.
  void Note(FoundDisk at, uint32_t blocks, const Status& pulled, env::Time now);
  // Forgets the disks that have gone, restarted or gained room.
  void Follow(const NodeRecords& nodes);
  // The disks that should get no file of that size now, and have refused at least that often.
  std::vector<uint64_t> Avoided(uint32_t blocks, env::Time now, int times = 1) const;

 private:
  struct Refusal {
    uint32_t blocks = 0;
    int times = 0;
    env::Time until;
    uint64_t turn = 0, free_bytes = 0;  // of the disk, then
  };
  std::map<uint64_t, Refusal> by_disk_;
};

}  // namespace cairn::objects

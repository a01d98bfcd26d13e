// Collector: gives the space of dead blocks and dropped copies back to the disks.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <vector>

#include "src/objects/manager/desk.h"

namespace cairn::objects {

// It goes through the queue in batches: orders to the disks, and then one command.
class Collector {
 public:
  explicit Collector(ManagerDesk& desk) : desk_(desk), scanner_(desk), timer_(desk) {}
  void Tick();

 private:
  struct Job {
    pb::LedgerCommand::Collected::Item item;
    bool failed = false;  // on a disk that is not drained
  };

  void BeginBatch(uint64_t from);
  void OrderNext();
  void Order(uint64_t number, const pb::ExtentRecord& extent, const std::vector<BlockRange>& live);
  void OnPartDone();

  ManagerDesk& desk_;
  bool failed_ = false;  // in this pass
  // Of this batch:
  std::deque<uint64_t> left_;
  uint64_t last_ = 0;
  std::vector<Job> jobs_;
  size_t open_parts_ = 0;  // orders, and one more while there are extents left
  LedgerScanner scanner_;
  PassTimer timer_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects

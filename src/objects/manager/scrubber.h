// Scrubber: has all named blocks of all good copies read, once in each interval.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "src/objects/manager/audit.h"

namespace cairn::objects {

// It goes through the extents in batches, spread over half of the interval. The ledger has its
// place, so the next leader goes on there.
class Scrubber {
 public:
  explicit Scrubber(ManagerDesk& desk) : desk_(desk), scanner_(desk), timer_(desk) {}
  void Tick();

 private:
  void BeginBatch();
  void AuditAll(const std::vector<std::string>& keys);
  void EndBatch();

  ManagerDesk& desk_;
  pb::ScrubRecord record_;  // as it will be after this batch
  env::Time next_batch_;
  bool failed_ = false;
  std::map<uint64_t, Audit> audits_;
  LedgerScanner scanner_;
  PassTimer timer_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects

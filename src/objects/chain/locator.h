// Locator: knows where the copies of extents are, and tells the ledger of bad ones. What it knows
// may be stale. That is safe, because every block is checked.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <memory>
#include <set>
#include <utility>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/executor.h"
#include "src/objects/chain/extents.h"

namespace cairn::objects {

class Locator {
 public:
  using ChainPtr = std::shared_ptr<const Chain>;

  Locator(env::Executor& executor, LedgerClient& ledger)
      : executor_(executor), ledger_(ledger), turned_(executor.Now()) {}

  // Null if it is not in the cache.
  ChainPtr Find(ExtentId extent);
  // Asks the ledger. Calls for the same extent share the answer.
  void Locate(ExtentId extent, Done<ChainPtr> done);
  void Remember(ChainPtr chain);
  void Forget(ExtentId extent);
  void ReportDamage(CopyId copy, DiskId disk, BlockRange wanted);

 private:
  void Age();

  env::Executor& executor_;
  LedgerClient& ledger_;
  // Two generations. The older is dropped when the newer is full or old.
  absl::flat_hash_map<ExtentId, ChainPtr> newer_;
  absl::flat_hash_map<ExtentId, ChainPtr> older_;
  env::Time turned_;
  absl::flat_hash_map<ExtentId, std::vector<Done<ChainPtr>>> asking_;
  std::set<std::pair<CopyId, DiskId>> reported_;  // lately
  env::Time reports_expire_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects

// Losses: says from the records alone which bytes no disk has. Use one within a turn of the loop.
#pragma once

#include <cstdint>
#include <span>
#include <vector>

#include "src/base/fixed_words.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/ledger/placement.h"

namespace cairn::objects {

inline Status BytesAreLost() {
  return {StatusCode::kDataLoss, Reason::kBytesLost, FixedWords(Reason::kBytesLost)};
}

// Whether some extent has no good copy. It is cheap enough for each request.
bool MayHaveLosses(const mvcc::Store& store);
// Whether a disk that is away, or has not shown its files yet, may have blocks of the extent.
bool MayStillAppear(const pb::ExtentRecord& extent, const NodeRecords& nodes);
uint64_t BytesIn(const Slice& slice, std::span<const BlockRange> blocks);

struct Loss {
  uint64_t away_bytes = 0;  // they may be back in a moment
  uint64_t lost_bytes = 0;  // only disks that have been away for --repair-after may have them
  uint64_t gone_bytes = 0;  // the part of `lost_bytes` that no known disk may have
};

class Losses {
 public:
  explicit Losses(mvcc::Store& store) : store_(store), nodes_(ReadNodes(store)) {}

  // Errors come from the store. An unknown extent adds nothing: the records may be too old for it.
  Status Add(const Slice& slice, Loss* to);
  // Looks at the first kJudgedSlices of the range.
  Result<Loss> Of(const pb::SliceList& list, ListRange range);
  static constexpr size_t kJudgedSlices = 2048;

 private:
  Status Load(ExtentId id);

  mvcc::Store& store_;
  const NodeRecords nodes_;
  // Of the last extent:
  ExtentId loaded_;
  std::vector<BlockRange> absent_;
  bool may_appear_ = false;
  bool on_lost_disk_ = false;
};

}  // namespace cairn::objects

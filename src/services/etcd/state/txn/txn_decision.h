// TxnDecision: does the same as DecideTxn, but in steps. It is for conditions over ranges of keys:
// evaluating them in one step would block the loop. For the same state, both give the same result.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "src/base/status.h"
#include "src/services/etcd/state/requests.h"
#include "src/services/etcd/state/txn/txn.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

// Whether a condition covers more than one key, also in nested transactions.
bool ComparesRanges(const TxnRequest& txn);

// A scan of the store at `revision` that reads nothing yet. It keeps the revision available until
// RangeScan::Restart says what to read.
Result<std::unique_ptr<mvcc::RangeScan>> ScanOfNothing(mvcc::Store& store, int64_t revision);

class TxnDecision {
 public:
  static constexpr size_t kStepKeys = 64;

  // `txn` must outlive the decision.
  explicit TxnDecision(const TxnRequest& txn) { undecided_.push_back(&txn); }
  TxnDecision(const TxnDecision&) = delete;
  TxnDecision& operator=(const TxnDecision&) = delete;

  // Continues with about kStepKeys keys. True when everything is decided. Pass the same `scan` in
  // every step, at the revision to which the conditions apply, and use it for nothing else
  // meanwhile. An error means that the files could not be read.
  Result<bool> Step(mvcc::RangeScan& scan);
  // Only valid when everything is decided.
  const TxnPath& path() const { return path_; }
  // The ranges read so far.
  uint64_t ranges() const { return ranges_; }

 private:
  Result<bool> CompareStep(mvcc::RangeScan& scan, const Compare& compare, bool* holds);

  // The last one is next.
  std::vector<const TxnRequest*> undecided_;
  size_t compare_ = 0;      // index of the next condition
  bool comparing_ = false;  // the scan is reading the keys of this condition
  bool any_ = false, all_ = true;
  TxnPath path_;
  uint64_t ranges_ = 0;
};

}  // namespace cairn::etcd

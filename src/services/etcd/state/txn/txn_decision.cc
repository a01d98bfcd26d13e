#include "src/services/etcd/state/txn/txn_decision.h"

#include <string_view>
#include <utility>
#include <variant>

namespace cairn::etcd {
namespace {

constexpr size_t kCompareStepBytes = 32 << 10;

bool ComparesRanges(const std::vector<RequestOp>& ops) {
  for (const RequestOp& op : ops) {
    const auto* txn = std::get_if<std::unique_ptr<TxnRequest>>(&op);
    if (txn != nullptr && ComparesRanges(**txn)) return true;
  }
  return false;
}

}  // namespace

bool ComparesRanges(const TxnRequest& txn) {
  for (const Compare& compare : txn.compare) {
    if (!compare.range_end.empty()) return true;
  }
  return ComparesRanges(txn.success) || ComparesRanges(txn.failure);
}

Result<std::unique_ptr<mvcc::RangeScan>> ScanOfNothing(mvcc::Store& store, int64_t revision) {
  mvcc::RangeSpec spec;
  spec.keys.key = std::string_view("\0", 1);
  spec.keys_only = true;
  spec.revision = revision;
  return store.Scan(spec);
}

Result<bool> TxnDecision::Step(mvcc::RangeScan& scan) {
  if (undecided_.empty()) return true;
  const TxnRequest& txn = *undecided_.back();
  bool holds = true;
  if (compare_ < txn.compare.size()) {
    const Result<bool> known = CompareStep(scan, txn.compare[compare_], &holds);
    if (!known.ok() || !*known) return known;
    ++compare_;
    if (holds && compare_ < txn.compare.size()) return false;
  }
  path_.push_back(holds);
  compare_ = 0;
  undecided_.pop_back();
  const std::vector<RequestOp>& taken = holds ? txn.success : txn.failure;
  for (auto op = taken.rbegin(); op != taken.rend(); ++op) {
    const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&*op);
    if (nested != nullptr) undecided_.push_back(nested->get());
  }
  return undecided_.empty();
}

// True when the result of the condition is known.
Result<bool> TxnDecision::CompareStep(mvcc::RangeScan& scan, const Compare& compare, bool* holds) {
  if (!std::exchange(comparing_, true)) {
    mvcc::RangeSpec spec;
    spec.keys = {compare.key, compare.range_end};
    spec.keys_only = compare.target != CompareTarget::kValue;
    scan.Restart(spec);
    any_ = false;
    all_ = true;
    ++ranges_;
  }
  const Result<bool> more = scan.Step(kStepKeys, kCompareStepBytes, [&](const mvcc::KeyValue& kv) {
    any_ = true;
    all_ = all_ && Holds(compare, kv);
  });
  if (!more.ok()) return more;
  if (*more && all_) return false;
  comparing_ = false;
  *holds = any_ ? all_ : HoldsWithoutKey(compare);
  return true;
}

}  // namespace cairn::etcd

#include "src/services/etcd/state/late_txn.h"

#include <memory>
#include <variant>

namespace cairn::etcd {
namespace {

// Up to this many responses with values, the answer is still made in one string.
constexpr size_t kMostInOneString = 16;

// The number of responses that may contain values. SIZE_MAX if one of them is a range of many keys.
size_t ResponsesWithValues(const TxnRequest& txn, PathWalk* walk) {
  size_t sum = 0;
  for (const RequestOp& op : walk->Next() ? txn.success : txn.failure) {
    if (const auto* range = std::get_if<RangeRequest>(&op)) {
      if (!range->range_end.empty()) return SIZE_MAX;
      ++sum;
    } else if (const auto* put = std::get_if<PutRequest>(&op)) {
      sum += put->prev_kv ? 1 : 0;
    } else if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) {
      if (IsAnsweredLate(*erase)) return SIZE_MAX;
      sum += erase->prev_kv ? 1 : 0;
    } else if (const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
      const size_t inner = ResponsesWithValues(**nested, walk);
      if (inner == SIZE_MAX) return SIZE_MAX;
      sum += inner;
    }
  }
  return sum;
}

}  // namespace

bool IsAnsweredLate(const TxnRequest& txn, const TxnPath& path) {
  PathWalk walk(path);
  return ResponsesWithValues(txn, &walk) > kMostInOneString;
}

bool IsAnsweredLate(const DeleteRangeRequest& erase) {
  return erase.prev_kv && !erase.range_end.empty();
}

}  // namespace cairn::etcd

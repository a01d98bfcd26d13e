#include "src/services/etcd/api/kv/validate.h"

#include <algorithm>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/invalid.h"
#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

Status NoKey() { return Invalid("etcdserver: key is not provided"); }
Status DuplicateKey() { return Invalid("etcdserver: duplicate key given in txn request"); }

using Ops = std::vector<RequestOp>;

Status ValidateShape(const TxnRequest& request, uint64_t max_operations);

Status ValidateOps(const Ops& ops, uint64_t max_operations) {
  for (const RequestOp& op : ops) {
    Status status;
    if (const auto* range = std::get_if<RangeRequest>(&op)) {
      status = Validate(*range);
    } else if (const auto* put = std::get_if<PutRequest>(&op)) {
      status = Validate(*put);
    } else if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) {
      status = Validate(*erase);
    } else if (const auto* txn = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
      status = ValidateShape(**txn, max_operations);
    } else {
      status = EtcdError(Reason::kKeyNotFound);  // etcd's error for an empty operation
    }
    if (!status.ok()) return status;
  }
  return OkStatus();
}

// A set of keys as disjoint intervals [begin, end).
class KeySet {
 public:
  // As in etcd, a range without an end (range_end "\0") counts as empty here. So one transaction
  // may delete everything from a key on and then put one of those keys.
  void Add(const DeleteRangeRequest& request) {
    std::string begin(request.key);
    std::string end(request.range_end.empty() ? begin + '\0' : std::string(request.range_end));
    Add(std::move(begin), std::move(end));
  }
  // Adds the smaller set to the larger one. Otherwise deeply nested keys would be copied once for
  // each level.
  void Add(KeySet other) {
    if (ends_.size() < other.ends_.size()) std::swap(ends_, other.ends_);
    for (const auto& [begin, end] : other.ends_) Add(begin, end);
  }
  bool Contains(std::string_view key) const {
    auto after = ends_.upper_bound(key);
    return after != ends_.begin() && key < (--after)->second;
  }
  bool ContainsAny(const std::set<std::string_view>& keys) const {
    if (keys.size() <= ends_.size()) {
      return std::ranges::any_of(keys, [this](std::string_view key) { return Contains(key); });
    }
    return std::ranges::any_of(ends_, [&keys](const auto& range) {
      const auto first = keys.lower_bound(range.first);
      return first != keys.end() && *first < range.second;
    });
  }

 private:
  void Add(std::string begin, std::string end) {
    if (begin >= end) return;
    auto at = ends_.upper_bound(begin);
    if (at != ends_.begin() && std::prev(at)->second >= begin) --at;
    while (at != ends_.end() && at->first <= end) {
      begin = std::min(begin, at->first);
      end = std::max(end, at->second);
      at = ends_.erase(at);
    }
    ends_.emplace(std::move(begin), std::move(end));
  }
  std::map<std::string, std::string, std::less<>> ends_;
};

struct Touched {
  std::set<std::string_view> puts;
  KeySet deletes;
};

// Moves all keys into one of the sets. Returns false if some key is in both. It then stays in
// `from`.
bool Merge(std::set<std::string_view>& into, std::set<std::string_view>& from) {
  if (into.size() < from.size()) std::swap(into, from);
  into.merge(from);
  return from.empty();
}

Status CollectTouched(const Ops& ops, Touched* touched);

// Only one branch of a nested transaction runs, so both may put the same key.
Status CollectNested(const TxnRequest& txn, Touched* touched) {
  Touched success, failure;
  if (Status status = CollectTouched(txn.success, &success); !status.ok()) return status;
  if (Status status = CollectTouched(txn.failure, &failure); !status.ok()) return status;
  Merge(success.puts, failure.puts);
  if (touched->deletes.ContainsAny(success.puts) || !Merge(touched->puts, success.puts)) {
    return DuplicateKey();
  }
  touched->deletes.Add(std::move(success.deletes));
  touched->deletes.Add(std::move(failure.deletes));
  return OkStatus();
}

// Deletes of this level come first, then nested transactions, then this level's puts. The order
// decides what counts as an overlap, and it is etcd's.
Status CollectTouched(const Ops& ops, Touched* touched) {
  for (const RequestOp& op : ops) {
    if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) touched->deletes.Add(*erase);
  }
  for (const RequestOp& op : ops) {
    const auto* txn = std::get_if<std::unique_ptr<TxnRequest>>(&op);
    if (txn == nullptr) continue;
    if (Status status = CollectNested(**txn, touched); !status.ok()) return status;
  }
  for (const RequestOp& op : ops) {
    const auto* put = std::get_if<PutRequest>(&op);
    if (put == nullptr) continue;
    if (touched->deletes.Contains(put->key) || !touched->puts.insert(put->key).second) {
      return DuplicateKey();
    }
  }
  return OkStatus();
}

// Checks the compares, options and number of operations of this transaction and of those nested in
// it.
Status ValidateShape(const TxnRequest& request, uint64_t max_operations) {
  const uint64_t longest =
      std::max({request.compare.size(), request.success.size(), request.failure.size()});
  if (longest > max_operations) return TooManyOperations();
  for (const Compare& compare : request.compare) {
    if (compare.key.empty()) return NoKey();
  }
  Status status = ValidateOps(request.success, max_operations - longest);
  if (status.ok()) status = ValidateOps(request.failure, max_operations - longest);
  return status;
}

bool AllSerializable(const std::vector<RequestOp>& ops, bool* any) {
  for (const RequestOp& op : ops) {
    if (const auto* range = std::get_if<RangeRequest>(&op)) {
      if (!range->serializable) return false;
      *any = true;
    } else if (const auto* txn = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
      if (!AllSerializable((*txn)->success, any) || !AllSerializable((*txn)->failure, any)) {
        return false;
      }
    }
  }
  return true;
}

}  // namespace

Status TooManyOperations() { return Invalid("etcdserver: too many operations in txn request"); }

Status Validate(const RangeRequest& request) {
  if (request.key.empty()) return NoKey();
  const auto order = static_cast<int32_t>(request.sort_order);
  const auto target = static_cast<int32_t>(request.sort_target);
  if (order < 0 || order > static_cast<int32_t>(SortOrder::kDescend) || target < 0 ||
      target > static_cast<int32_t>(SortTarget::kValue)) {
    return Invalid("etcdserver: invalid sort option");
  }
  return OkStatus();
}

Status Validate(const PutRequest& request) {
  if (request.key.empty()) return NoKey();
  if (request.ignore_value && !request.value.empty()) {
    return Invalid("etcdserver: value is provided");
  }
  if (request.ignore_lease && request.lease != 0) return Invalid("etcdserver: lease is provided");
  return OkStatus();
}

Status Validate(const DeleteRangeRequest& request) {
  return request.key.empty() ? NoKey() : OkStatus();
}

Status Validate(const TxnRequest& request, uint64_t max_operations) {
  if (Status status = ValidateShape(request, max_operations); !status.ok()) return status;
  for (const Ops* ops : {&request.success, &request.failure}) {
    Touched touched;
    if (Status status = CollectTouched(*ops, &touched); !status.ok()) return status;
  }
  return OkStatus();
}

Status Accept(std::string_view message, uint64_t max_operations, TxnRequest* request) {
  switch (Parse(message, max_operations, request)) {
    case ParseOutcome::kOk:
      return Validate(*request, max_operations);
    case ParseOutcome::kTooMany:
      return TooManyOperations();
    case ParseOutcome::kTooDeep:
      return {StatusCode::kInvalidArgument,
              "etcdserver: transactions are nested too deeply: " + std::to_string(kMaxTxnDepth) +
                  " levels are allowed"};
    case ParseOutcome::kMalformed:
      break;
  }
  return MalformedRequest();
}

bool IsSerializable(const TxnRequest& txn) {
  bool any = false;
  return AllSerializable(txn.success, &any) && AllSerializable(txn.failure, &any) && any;
}

}  // namespace cairn::etcd

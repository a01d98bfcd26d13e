#include "src/services/etcd/state/txn/late_txn.h"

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

class Recall {
 public:
  Recall(mvcc::Store& store, LateTxn& late)
      : store_(store), late_(late), past_(*late.past), walk_(past_.path) {}

  Status Of(const std::vector<RequestOp>& ops) {
    for (const RequestOp& op : ops) {
      Status status;
      if (const auto* range = std::get_if<RangeRequest>(&op)) {
        late_.responses.push_back({.bytes = {}, .late = true, .changes = late_.changes});
        status = store_.CheckRevision(range->revision < 0 ? 1 : range->revision);
      } else if (const auto* put = std::get_if<PutRequest>(&op)) {
        status = Of(*put);
      } else if (const auto* erase = std::get_if<DeleteRangeRequest>(&op)) {
        status = Of(*erase);
      } else if (const auto* nested = std::get_if<std::unique_ptr<TxnRequest>>(&op)) {
        status = Of(**nested);
      }
      if (!status.ok()) return status;
    }
    return OkStatus();
  }
  Status Of(const TxnRequest& txn) { return Of(walk_.Next() ? txn.success : txn.failure); }

 private:
  // Starts the response to a write with its header.
  std::string* Begin(int64_t changes, bool late) {
    late_.responses.push_back({.bytes = {}, .late = late, .changes = late_.changes});
    late_.changes += changes;
    std::string* const to = &late_.responses.back().bytes;
    AppendHeader(late_.kind == command::Kind::kTxn ? HeaderBase() : late_.header,
                 late_.changes == 0 ? past_.before : past_.after, to);
    return to;
  }
  // A transaction changes a key at most once, so a put finds the state before it.
  Status Of(const PutRequest& put) {
    std::string* const to = Begin(1, false);
    if (!put.prev_kv) return OkStatus();
    const auto show = [to](const mvcc::KeyValue& kv) { AppendKeyValue(2, kv, to); };
    return store_.Range({.keys = {put.key, {}}, .revision = past_.before}, show).status();
  }
  Status Of(const DeleteRangeRequest& erase) {
    if (deletions_ == past_.deleted.size()) {
      return {StatusCode::kFailedPrecondition, Reason::kOther, "it has keys of several shards"};
    }
    const int64_t count = past_.deleted[deletions_++];
    ProtoWriter(Begin(count, erase.prev_kv)).Int64(2, count);
    return OkStatus();
  }

  mvcc::Store& store_;
  LateTxn& late_;
  const Past& past_;
  PathWalk walk_;
  size_t deletions_ = 0;
};

}  // namespace

void Write(WireWriter& to, const TxnPath& path) {
  to.Varint(path.size());
  for (const bool holds : path) to.U8(holds ? 1 : 0);
}

TxnPath ReadPath(WireReader& from) {
  TxnPath path;
  for (const char holds : from.String()) path.push_back(holds != 0);
  return path;
}

void Write(WireWriter& to, const Past& past) {
  to.Varint(static_cast<uint64_t>(past.before));
  to.Varint(static_cast<uint64_t>(past.after - past.before));
  Write(to, past.path);
  to.Varint(past.deleted.size());
  for (const int64_t count : past.deleted) to.Varint(static_cast<uint64_t>(count));
}

Past ReadPast(WireReader& from) {
  Past past;
  const uint64_t before = from.Varint();
  past.before = static_cast<int64_t>(before);
  past.after = static_cast<int64_t>(before + from.Varint());
  past.path = ReadPath(from);
  for (uint64_t left = from.Varint(); left > 0 && from.ok(); --left) {
    past.deleted.push_back(static_cast<int64_t>(from.Varint()));
  }
  return past;
}

Status RecallResponses(mvcc::Store& store, const TxnRequest& txn, LateTxn* late) {
  Recall recall(store, *late);
  return late->kind == command::Kind::kTxn ? recall.Of(txn) : recall.Of(txn.success);
}

bool IsAnsweredLate(const TxnRequest& txn, const TxnPath& path) {
  PathWalk walk(path);
  return ResponsesWithValues(txn, &walk) > kMostInOneString;
}

bool IsAnsweredLate(const DeleteRangeRequest& erase) {
  return erase.prev_kv && !erase.range_end.empty();
}

}  // namespace cairn::etcd

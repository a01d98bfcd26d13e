#include "src/services/etcd/state/txn/midway_scan.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "src/services/etcd/state/range/free_in_slices.h"
#include "src/store/mvcc/reader.h"

namespace cairn::etcd {
namespace {

// The memory for a changed key, apart from the key and its value.
constexpr size_t kChangedBytes = 160;

Status TooManyChanges() {
  return {StatusCode::kResourceExhausted, Reason::kOther,
          "too many keys are changed before a range of the same transaction is read"};
}

// The first key after the range. Empty: the range has no end.
std::string EndOf(const mvcc::KeyRange& keys) {
  if (keys.range_end.empty()) return std::string(keys.key) + '\0';
  return std::string(keys.range_end == std::string_view("\0", 1) ? "" : keys.range_end);
}

}  // namespace

MidwayScan::MidwayScan(mvcc::Store& store, env::Executor& executor,
                       std::shared_ptr<mvcc::RangeScan> before, std::shared_ptr<IndexBudget> budget)
    : store_(store),
      executor_(executor),
      revision_(before->revision() + 1),
      share_(std::move(budget)),
      hold_(store.HoldChanges(revision_)),
      next_{revision_, 0},
      before_(std::move(before)) {}

MidwayScan::~MidwayScan() { FreeInSlices(executor_, std::move(changed_)); }

void MidwayScan::Expect(const mvcc::KeyRange& keys, int64_t changes) {
  const std::string end = EndOf(keys);
  if (!end.empty() && end <= keys.key) return;
  const auto after =
      end.empty() ? needed_until_.end() : needed_until_.try_emplace(end, NeededUntil(end)).first;
  needed_until_.erase(needed_until_.lower_bound(keys.key), after);
  needed_until_.emplace(keys.key, changes);  // later ranges are read after more changes
}

int64_t MidwayScan::NeededUntil(std::string_view key) const {
  const auto next = needed_until_.upper_bound(key);
  return next == needed_until_.begin() ? 0 : std::prev(next)->second;
}

void MidwayScan::Restart(const mvcc::RangeSpec& spec) {
  spec_ = spec;
  from_ = spec.keys.key;
  to_ = EndOf(spec.keys);
  spec_.keys = {};  // these point to the caller's bytes
  placed_ = false;
  visited_ = 0;
  summary_ = {};
  // Scan all keys: the changes also decide which keys count and which are shown.
  mvcc::RangeSpec all;
  all.keys = spec.keys;
  all.keys_only = spec.keys_only || spec.count_only;
  before_->Restart(all);
}

Result<bool> MidwayScan::LoadStep(size_t max_bytes) {
  if (next_.sub >= changes_) return true;
  const Result<mvcc::Revision> next = store_.Changes(
      next_, revision_, max_bytes,
      [&](const mvcc::Change& change) {
        if (change.revision.sub >= std::min(changes_, NeededUntil(change.kv.key))) return;
        Changed& changed = changed_[std::string(change.kv.key)];
        changed = {change.deleted, std::string(change.kv.value), change.kv};
        changed.kv.key = changed.kv.value = {};
        bytes_ += kChangedBytes + change.kv.key.size() + change.kv.value.size();
      },
      hold_.get());
  if (!next.ok()) return next.status();
  next_ = std::min(*next, {revision_, changes_});
  if (!share_.Take(bytes_)) return TooManyChanges();
  return false;
}

Result<bool> MidwayScan::Step(size_t max_keys, size_t max_bytes, mvcc::Visitor visit) {
  if (!placed_) {
    const Result<bool> loaded = LoadStep(max_bytes);
    if (!loaded.ok()) return loaded;
    if (!*loaded) return true;
    placed_ = true;
    at_ = changed_.lower_bound(from_);
    end_ = to_.empty() ? changed_.end() : changed_.lower_bound(to_);
    if (!to_.empty() && to_ <= from_) at_ = end_;
  }
  const Result<bool> more = before_->Step(max_keys, max_bytes, [&](const mvcc::KeyValue& kv) {
    VisitChanged(&kv.key, visit);
    if (at_ != end_ && at_->first == kv.key) {
      const ChangedKeys::const_iterator same = at_++;
      VisitOne(same, visit);
    } else {
      Visit(kv, visit);
    }
  });
  if (!more.ok() || *more) return more;
  VisitChanged(nullptr, visit);
  return false;
}

void MidwayScan::VisitChanged(const std::string_view* key, mvcc::Visitor visit) {
  while (at_ != end_ && (key == nullptr || at_->first < *key)) VisitOne(at_++, visit);
}

void MidwayScan::VisitOne(ChangedKeys::const_iterator changed, mvcc::Visitor visit) {
  if (changed->second.deleted) return;
  mvcc::KeyValue kv = changed->second.kv;
  kv.key = changed->first;
  if (!spec_.keys_only) kv.value = changed->second.value;
  Visit(kv, visit);
}

void MidwayScan::Visit(const mvcc::KeyValue& kv, mvcc::Visitor visit) {
  ++summary_.count;
  if (spec_.count_only ||
      !mvcc::Passes(spec_, {kv.mod_revision, 0}, {kv.create_revision, kv.version, kv.lease})) {
    return;
  }
  if (spec_.limit > 0 && visited_ == spec_.limit) {
    summary_.more = true;
    return;
  }
  ++visited_;
  visit(kv);
}

}  // namespace cairn::etcd

#include "src/operations/backups/transfer/record_changes.h"

#include <utility>

#include "src/base/ordered_key.h"
#include "src/cluster/archive/parts.h"
#include "src/store/lease/lessor.h"
#include "src/store/lease/record_filter.h"
#include "src/store/mvcc/codec.h"

namespace cairn::backup {
namespace {

// A changed key leaves its old lease, which the member does not name. Looking it up costs a node for
// each key. Reading the records of all held keys costs as much for about kHoldersInANode of them. So
// each changed key pays for that many, and look-ups end once all are read.
constexpr size_t kHoldersInANode = 512, kFirstHolders = 32 * kHoldersInANode;

std::string EntryOfOwnedRecord(std::string_view name) {
  return OrderedKey(archive::kRecordsPart, mvcc::kOwnedRecordPrefix, name);
}

std::string PrefixOfHeldKeys() {
  std::string prefix = EntryOfOwnedRecord(lease::HeldKeyRecord(0, {}));
  prefix.resize(prefix.size() - sizeof(int64_t));
  return prefix;
}

std::string KeyAfter(std::string_view key) { return std::string(key) + '\0'; }

}  // namespace

RecordChanges::RecordChanges(BlobReader& blobs, const SavedStore& before, Sink sink)
    : sink_(std::move(sink)),
      lease_prefix_(EntryOfOwnedRecord(lease::kLeasePrefix)),
      held_prefix_(PrefixOfHeldKeys()),
      old_records_(blobs, before),
      old_versions_(blobs, before),
      from_(OrderedKey(archive::kRecordsPart)),
      more_holders_(held_prefix_),
      holders_to_read_(kFirstHolders) {}

Status RecordChanges::OnVersion(std::string_view key) {
  if (mvcc::VersionKeyPrefix(key) == last_versions_) return OkStatus();
  last_versions_ = mvcc::VersionKeyPrefix(key);
  std::string scratch;
  const std::optional<mvcc::VersionKey> version = mvcc::DecodeVersionKey(key.substr(1), &scratch);
  if (!version) return archive::Malformed();
  if (Status s = ReadMoreHolders(); !s.ok()) return s;
  const Result<int64_t> id = OldLeaseOf(version->key, last_versions_);
  if (!id.ok()) return id.status();
  if (*id != 0) held_[EntryOfOwnedRecord(lease::HeldKeyRecord(*id, version->key))] = false;
  return OkStatus();
}

Status RecordChanges::ReadMoreHolders() {
  const auto note = [this](int64_t id, std::string_view held) { holders_.emplace(held, id); };
  holders_to_read_ += kHoldersInANode;
  for (; holders_to_read_ > 0 && !more_holders_.empty(); --holders_to_read_) {
    const Result<StoreSeeker::Found> old = old_records_.Seek(more_holders_);
    if (!old.ok()) return old.status();
    more_holders_ = old->key.starts_with(held_prefix_) ? KeyAfter(old->key) : std::string();
    if (more_holders_.empty() || !old->value) continue;
    if (!lease::VisitHeldKeys(old->key.substr(2), {}, note)) return archive::Malformed();
  }
  return OkStatus();
}

Result<int64_t> RecordChanges::OldLeaseOf(std::string_view key, std::string_view versions) {
  if (const auto found = holders_.find(key); found != holders_.end()) return found->second;
  if (more_holders_.empty()) return int64_t{0};
  const Result<StoreSeeker::Found> newest = old_versions_.Seek(versions);
  if (!newest.ok()) return newest.status();
  if (!newest->key.starts_with(versions)) return int64_t{0};
  std::string_view value;
  const auto meta = mvcc::DecodeVersion(newest->value.value_or(""), &value);
  if (!meta) return archive::Malformed();
  return meta->lease;
}

Status RecordChanges::OnRecord(std::string_view key, std::string_view value) {
  if (key.starts_with(held_prefix_)) {
    held_[std::string(key)] = true;
    return OkStatus();
  }
  if (key == lease_prefix_) {
    if (Status s = RemoveUpTo(key); !s.ok()) return s;
    only_changed_leases_ = true;
    from_ = held_prefix_;
    return OkStatus();
  }
  if (only_changed_leases_ && key.starts_with(lease_prefix_))
    return value.empty() ? Remove(key) : sink_(key, value);
  if (Status s = key > held_prefix_ ? EndLeases() : OkStatus(); !s.ok()) return s;
  return Compare(key, value);
}

Status RecordChanges::End() {
  if (Status s = EndLeases(); !s.ok()) return s;
  return RemoveUpTo(OrderedKey(archive::kPointPart));
}

Status RecordChanges::EndLeases() {
  if (from_ > held_prefix_) return OkStatus();
  if (Status s = RemoveUpTo(held_prefix_); !s.ok()) return s;
  // A key can outlive a lease that it only named. No store opens with a record of that.
  for (const int64_t id : ended_) {
    const std::string prefix = EntryOfOwnedRecord(lease::HeldKeyRecord(id, {}));
    for (std::string next = prefix;;) {
      const Result<StoreSeeker::Found> old = old_records_.Seek(next);
      if (!old.ok()) return old.status();
      if (!old->key.starts_with(prefix)) break;
      if (old->value && held_.emplace(old->key, false).second) has_stray_key_ = true;
      next = KeyAfter(old->key);
    }
  }
  from_ = held_prefix_;
  ++from_.back();
  for (const auto& [key, present] : held_) {
    if (Status s = present ? sink_(key, "") : sink_(key, std::nullopt); !s.ok()) return s;
  }
  return OkStatus();
}

Status RecordChanges::Compare(std::string_view key, std::string_view value) {
  if (Status s = RemoveUpTo(key); !s.ok()) return s;
  const Result<StoreSeeker::Found> old = old_records_.Seek(key);
  if (!old.ok()) return old.status();
  from_ = KeyAfter(key);
  return old->key == key && old->value == value ? OkStatus() : sink_(key, value);
}

Status RecordChanges::RemoveUpTo(std::string_view end) {
  while (from_ < end) {
    const Result<StoreSeeker::Found> old = old_records_.Seek(from_);
    if (!old.ok()) return old.status();
    if (old->key.empty() || old->key >= end) break;
    from_ = KeyAfter(old->key);
    if (Status s = old->value ? Remove(old->key) : OkStatus(); !s.ok()) return s;
  }
  return OkStatus();
}

Status RecordChanges::Remove(std::string_view key) {
  if (key.starts_with(lease_prefix_))
    ended_.push_back(static_cast<int64_t>(NumberInKey(key, lease_prefix_.size())));
  return sink_(key, std::nullopt);
}

}  // namespace cairn::backup

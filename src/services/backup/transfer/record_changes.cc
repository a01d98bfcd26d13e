#include "src/services/backup/transfer/record_changes.h"

#include <algorithm>
#include <utility>

#include "src/cluster/archive/parts.h"
#include "src/store/lease/lessor.h"
#include "src/store/lease/record_filter.h"
#include "src/store/mvcc/codec.h"

namespace cairn::backup {
namespace {

std::string EntryOfOwnedRecord(std::string_view name) {
  return std::string{static_cast<char>(archive::kRecordsPart), mvcc::kOwnedRecordPrefix}.append(
      name);
}

// Empty: it is no owned record.
std::string_view NameOfOwnedRecord(std::string_view key) {
  return key.size() > 2 && key[1] == mvcc::kOwnedRecordPrefix ? key.substr(2) : std::string_view();
}

}  // namespace

RecordChanges::RecordChanges(BlobReader& blobs, const SavedStore& before, Sink sink)
    : blobs_(blobs),
      before_(before),
      sink_(std::move(sink)),
      old_(blobs, before, std::string{static_cast<char>(archive::kRecordsPart)}) {}

Status RecordChanges::Begin() {
  return StoreReader(blobs_, before_, EntryOfOwnedRecord({})).Visit([this](const Entry& entry) {
    NoteHeldKeys(entry.key, entry.value);
    return OkStatus();
  });
}

bool RecordChanges::NoteHeldKeys(std::string_view key, std::string_view value) {
  return lease::VisitHeldKeys(
      NameOfOwnedRecord(key), value,
      [this](int64_t id, std::string_view held) { held_.insert_or_assign(std::string(held), id); });
}

Status RecordChanges::OnVersion(std::string_view key) {
  std::string scratch;
  const std::optional<mvcc::VersionKey> version = mvcc::DecodeVersionKey(key.substr(1), &scratch);
  if (!version) return archive::Malformed();
  held_.erase(version->key);
  return OkStatus();
}

// Each held key gets a record of its own, so a lease's record does not depend on its keys.
Status RecordChanges::OnRecord(std::string_view key, std::string_view value) {
  if (!NoteHeldKeys(key, value)) {
    if (Status s = key > EntryOfOwnedRecord(lease::kLeasePrefix) ? AddHeldKeys() : OkStatus();
        !s.ok())
      return s;
    return Compare(key, value);
  }
  const std::string_view name = NameOfOwnedRecord(key);
  if (!name.starts_with(lease::kLeasePrefix)) return OkStatus();
  const std::optional<lease::LeaseRecord> record = lease::DecodeLeaseRecord(name, value);
  if (!record) return archive::Malformed();
  leases_.insert(record->id);
  return Compare(key, lease::RecordWithoutKeys(record->lease));
}

Status RecordChanges::End() {
  if (Status s = AddHeldKeys(); !s.ok()) return s;
  return Compare(std::nullopt, {});
}

Status RecordChanges::AddHeldKeys() {
  std::vector<std::string> keys;
  for (const auto& [held, id] : std::exchange(held_, {})) {
    if (leases_.contains(id)) {
      keys.push_back(EntryOfOwnedRecord(lease::HeldKeyRecord(id, held)));
    } else {
      has_stray_key_ = true;
    }
  }
  std::ranges::sort(keys);
  for (const std::string& key : keys) {
    if (Status s = Compare(key, {}); !s.ok()) return s;
  }
  return OkStatus();
}

Status RecordChanges::Compare(std::optional<std::string_view> key, std::string_view value) {
  while (true) {
    if (next_old_ == old_entries_.size()) {
      Result<std::vector<Entry>> more = old_.Next();
      if (!more.ok()) return more.status();
      old_entries_ = *std::move(more);
      next_old_ = 0;
    }
    if (old_entries_.empty() || (key && *key < old_entries_[next_old_].key)) break;
    const Entry& old = old_entries_[next_old_++];
    if (key == old.key) return old.value == value ? OkStatus() : sink_(old.key, value);
    if (Status s = sink_(old.key, std::nullopt); !s.ok()) return s;
  }
  return key ? sink_(*key, value) : OkStatus();
}

}  // namespace cairn::backup

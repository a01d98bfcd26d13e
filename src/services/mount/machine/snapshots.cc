#include "src/services/mount/machine/snapshots.h"

#include <string>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/base/quoted.h"
#include "src/services/mount/machine/old_rules.h"
#include "src/services/mount/machine/view.h"

namespace cairn::mount {
namespace {

// More than one record can need, so each entry makes progress.
constexpr size_t kVersionsSeenPerPrune = kMaxSnapshots + 1;
constexpr size_t kVersionsDeletedPerPrune = 256;
constexpr size_t kBytesDeletedPerPrune = 32 << 10;  // each piece of a chunk costs a write

}  // namespace

Status Snapshots::Load() {
  mvcc::Store& store = metadata_.store();
  metadata_.Note(ReadRecord(store, KeyOf(Table::kSnapshotState), &state_).status());
  const auto add = [this](const mvcc::KeyValue& kv) {
    if (!DecodeRecord(kv.value, &all_[NumberIn(kv.key, 0)])) metadata_.Note(DamagedRecord());
  };
  metadata_.Note(
      ReadPage(store, KeyOf(Table::kSnapshots), EndOf(Table::kSnapshots), kMaxSnapshots, add)
          .status());
  return metadata_.failure();
}

uint64_t Snapshots::NumberOf(std::string_view name) const {
  for (const auto& [number, snapshot] : all_) {
    if (snapshot.name == name) return number;
  }
  return 0;
}

uint64_t Snapshots::OldestThatGivesWay() const {
  for (const auto& [number, snapshot] : all_) {
    if (snapshot.gives_way) return number;
  }
  return 0;
}

Status Snapshots::Take(const cmd::TakeSnapshot& take) {
  if (NumberOf(take.name) != 0) {
    return {StatusCode::kAlreadyExists, Reason::kOther,
            "the snapshot " + Quoted(take.name) + " exists already; choose another name"};
  }
  if (all_.size() == kMaxSnapshots) {
    return {StatusCode::kResourceExhausted, Reason::kOther,
            "the file system has " + std::to_string(kMaxSnapshots) +
                " snapshots; remove one with `cairn fs rm-snapshot`"};
  }
  if (take.scheduled && state_.schedule.keep.empty()) return OkStatus();
  const Counts& counts = metadata_.counts();
  const uint64_t number = ++state_.last;
  const bool by_default = take.scheduled && state_.schedule.is_default();
  if (by_default) state_.default_since = take.time;
  all_[number] = {take.name,     take.time,           take.scheduled,
                  counts.inodes, counts.data_bytes(), by_default};
  metadata_.Put(KeyOf(Table::kSnapshots, number), all_[number]);
  SaveState();
  return OkStatus();
}

void Snapshots::Remove(uint64_t number) {
  all_.erase(number);
  metadata_.Delete(KeyOf(Table::kSnapshots, number));
  // To begin again at once would starve the last records.
  state_.prune_again = !state_.prune_from.empty();
  if (!state_.prune_again) state_.prune_from = KeyOf(Table::kVersions);
  SaveState();
}

void Snapshots::SetSchedule(const cmd::SetSchedule& set) {
  if (SnapshotState saved; set.initial && metadata_.Get(KeyOf(Table::kSnapshotState), &saved))
    return;
  state_.schedule = {set.keep, set.every_seconds};
  state_.default_since = set.time;
  SaveState();
  if (set.keep.empty() || state_.schedule.is_default()) return;
  for (auto& [number, snapshot] : all_) {
    if (std::exchange(snapshot.gives_way, false))
      metadata_.Put(KeyOf(Table::kSnapshots, number), snapshot);
  }
}

// A version serves the snapshots after the record's previous version, up to its own number. So each
// entry begins with the first version of a record.
void Snapshots::Prune(absl::FunctionRef<void(std::string_view, const Chunk&)> release) {
  if (state_.prune_from.empty()) return;
  std::vector<std::string> unread;
  std::string record;
  uint64_t previous = 0;
  size_t bytes = 0;
  bool full = false;
  const auto judge = [&](const mvcc::KeyValue& kv) {
    if (full) return;
    if (record != RecordOfVersion(kv.key)) previous = 0;
    record = RecordOfVersion(kv.key);
    const uint64_t number = SnapshotOfVersion(kv.key);
    if (MUTATION("mount-prune-forgets-older-snapshot")) previous = number - 1;
    const auto reader = all_.upper_bound(std::exchange(previous, number));
    if (reader != all_.end() && reader->first <= number) return;
    unread.emplace_back(kv.key);
    bytes += kv.value.size();
    full = unread.size() == kVersionsDeletedPerPrune || bytes >= kBytesDeletedPerPrune;
  };
  const auto rest = ReadPage(metadata_.store(), state_.prune_from, EndOf(Table::kVersions),
                             kVersionsSeenPerPrune, judge);
  if (!rest.ok()) return metadata_.Note(rest.status());
  for (const std::string& key : unread) {
    Chunk chunk;
    const auto decode = [&](const mvcc::KeyValue& kv) {
      if (!kv.value.empty() && !DecodeRecord(kv.value, &chunk)) metadata_.Note(DamagedRecord());
    };
    if (static_cast<Table>(key[1]) == Table::kChunks)
      metadata_.Note(metadata_.store().Range({.keys = {key, {}}}, decode).status());
    if (!chunk.empty()) release(RecordOfVersion(key), chunk);
    metadata_.Delete(key);
  }
  if (*rest || full) {
    state_.prune_from = VersionKey(record, 0);
  } else {
    state_.prune_from = std::exchange(state_.prune_again, false) ? KeyOf(Table::kVersions) : "";
  }
  SaveState();
}

Subtree& Snapshots::RedefineSubtree(Ino top) {
  if (!format5::SnapshotsOmitSubtrees(metadata_.head()))
    Preserve(KeyOf(Table::kSubtrees, top.value), /*goes=*/false);
  return metadata_.ChangeSubtree(top);
}

bool Snapshots::Preserve(std::string_view key, bool goes) {
  if (all_.empty() || metadata_.failed()) return false;
  mvcc::WriteTxn& txn = metadata_.raw();
  const uint64_t newest = all_.rbegin()->first;
  // Versions of later snapshots, which are removed, serve the newest one too.
  const std::string version = VersionKey(key, newest);
  const std::string end = newest == state_.last ? "" : VersionKey(key, UINT64_MAX);
  std::string absence;
  const auto saved = txn.Range({.keys = {version, end}}, [&](const mvcc::KeyValue& kv) {
    absence = kv.value.empty() ? kv.key : "";
  });
  metadata_.Note(saved.status());
  // So a temporary file leaves nothing behind.
  if (goes && !absence.empty()) metadata_.Delete(absence);
  if (!saved.ok() || saved->count > 0) return false;
  std::string old;
  const auto take = [&](const mvcc::KeyValue& kv) { old = kv.value; };
  metadata_.Note(txn.Range({.keys = {key, {}}}, take).status());
  if (metadata_.failed() || (goes && old.empty())) return false;
  metadata_.Note(txn.Add(version, old, 0));
  return true;
}

}  // namespace cairn::mount

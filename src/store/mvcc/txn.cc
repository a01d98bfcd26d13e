#include "src/store/mvcc/txn.h"

#include <algorithm>
#include <array>
#include <optional>
#include <string>
#include <utility>

#include "src/base/check.h"
#include "src/store/mvcc/key_walk.h"
#include "src/store/mvcc/scan.h"

namespace cairn::mvcc {
namespace {

// DeleteRange deletes this many keys at a time.
constexpr size_t kDeletePiece = 1024;
// A deletion sorts this many new keys at a time. That takes less time for each key than sorting a
// few, and everybody waits for the entry.
constexpr size_t kOrderAtOnce = 2048;
// The memory is fetched for this many keys in parallel, because they are scattered over it.
constexpr size_t kFetchAtOnce = 32;

}  // namespace

Result<RangeSummary> Txn::Range(const RangeSpec& spec, Visitor visit) {
  CheckOpen();
  if (store_.upcoming.size() > 0) store_.upcoming.Reach(store_.memory.keys().Hash(spec.keys.key));
  if (expects_missing_ && IsCertainlyMissing(spec)) return RangeSummary{};
  return store_.reader.Range(spec, store_.applied, revision(), store_.applied.keys() + made_keys_,
                             visit);
}

bool Txn::IsCertainlyMissing(const RangeSpec& spec) const {
  if (spec.revision != 0 || !spec.keys.range_end.empty()) return false;
  const KeyTable& table = store_.memory.keys();
  return store_.memory.view().latest == LatestState::kRight &&
         table.live() == store_.applied.keys() + made_keys_ &&
         table.Find(spec.keys.key, table.Hash(spec.keys.key)) == nullptr;
}

void Txn::Prefetch(std::span<const std::string> keys) {
  const KeyTable& table = store_.memory.keys();
  std::array<uint64_t, kFetchAtOnce> hashes;
  const size_t n = std::min(keys.size(), hashes.size());
  for (size_t i = 0; i < n; ++i) hashes[i] = table.Hash(keys[i]);
  for (size_t i = 0; i < n; ++i) table.PrefetchSlot(hashes[i]);
  for (size_t i = 0; i < n; ++i) table.PrefetchState(hashes[i]);
  for (size_t i = 0; i < n; ++i) {
    const KeyState* state = table.Find(keys[i], hashes[i]);
    if (state != nullptr) PrefetchValue(*state, store_.memory.view());
  }
}

Status Txn::CheckRevision(int64_t revision) const {
  CheckOpen();
  return store_.applied.Resolve(revision, this->revision()).status();
}

Status Txn::Fail(Status error) {
  error_ = error;
  return error;
}

Status Txn::Put(std::string_view key, std::string_view value, int64_t lease) {
  CheckOpen();
  if (!error_.ok()) return error_;
  const uint64_t hash = store_.memory.keys().Hash(key);
  store_.upcoming.Reach(hash);
  Result<KeyState*> found = StateForChange(key, hash);
  if (!found.ok()) return Fail(found.status());
  KeyState* state = *found;
  const Revision revision = NextRevision();
  const VersionMeta meta{
      .create_revision = state->live() ? state->meta.create_revision : revision.main,
      .version = state->meta.version + 1,
      .lease = lease};
  if (!state->live()) {
    creates_ = true;
    Count(key, 1);
  }
  Append(state, revision, meta, value);
  return OkStatus();
}

Status Txn::Add(std::string_view key, std::string_view value, int64_t lease) {
  CheckOpen();
  if (!error_.ok()) return error_;
  const uint64_t hash = store_.memory.keys().Hash(key);
  KeyState* state = store_.memory.keys().Find(key, hash);
  if (state == nullptr) state = store_.memory.AddKey(key, hash, LatestMeta{});
  CHECK(!state->live(), "a key that is added does not exist");
  const Revision revision = NextRevision();
  creates_ = true;
  Count(key, 1);
  Append(state, revision, {.create_revision = revision.main, .version = 1, .lease = lease}, value);
  return OkStatus();
}

void Txn::SkipTo(int64_t revision) {
  CheckOpen();
  revisions_ = std::max(revisions_, revision - store_.applied.revision());
  changes_ = 0;
}

Status Txn::Import(const Change& change) {
  CheckOpen();
  if (!error_.ok()) return error_;
  const KeyValue& kv = change.kv;
  if (change.revision.main > revision()) SkipTo(change.revision.main - 1);
  const Result<KeyState*> state = StateForChange(kv.key, store_.memory.keys().Hash(kv.key));
  if (!state.ok()) return Fail(state.status());
  const Revision revision = NextRevision();
  CHECK_EQ(revision.main, change.revision.main);
  if (change.deleted == (*state)->live()) Count(kv.key, change.deleted ? -1 : 1);
  if (change.deleted) {
    Append(*state, revision, VersionMeta{}, {});
  } else {
    creates_ = true;
    Append(*state, revision, {kv.create_revision, kv.version, kv.lease}, kv.value);
  }
  return OkStatus();
}

Result<KeyState*> Txn::StateForChange(std::string_view key, uint64_t hash) {
  if (KeyState* state = store_.memory.keys().Find(key, hash); state != nullptr) return state;
  const Result<LatestMeta> latest = store_.reader.FindLatestInFiles(key);
  if (!latest.ok()) return latest.status();
  return store_.memory.AddKey(key, hash, *latest);
}

void Txn::Append(KeyState* state, Revision revision, const VersionMeta& meta,
                 std::string_view value) {
  const int64_t lease = state->meta.lease;
  store_.memory.Append(state, revision, meta, value);
  if (lease != meta.lease && store_.observers.lease != nullptr) {
    store_.observers.lease->OnLeaseChange(*this, state->key(), lease, meta.lease);
  }
}

Result<bool> Txn::DeleteKey(std::string_view key) {
  const uint64_t hash = store_.memory.keys().Hash(key);
  KeyState* state = store_.memory.keys().Find(key, hash);
  if (state == nullptr) {
    // The table gets an entry only if the key exists.
    const Result<LatestMeta> latest = store_.reader.FindLatestInFiles(key);
    if (!latest.ok()) return Fail(latest.status());
    if (!latest->meta.live()) return false;
    state = store_.memory.AddKey(key, hash, *latest);
  }
  if (!state->live()) return false;
  DeleteNewest(state);
  return true;
}

void Txn::DeleteNewest(KeyState* state) {
  CHECK(state->live());
  Append(state, NextRevision(), VersionMeta{}, {});
  Count(state->key(), -1);
}

Result<int64_t> Txn::DeleteRange(KeyRange keys) {
  int64_t count = 0;
  std::string from;
  while (true) {
    Result<Deleted> piece = DeleteSome(keys, kDeletePiece);
    if (!piece.ok()) return piece.status();
    count += piece->count;
    if (!piece->rest.has_value()) return count;
    from = *std::move(piece->rest);
    keys.key = from;
  }
}

Result<WriteTxn::Deleted> Txn::DeleteSome(KeyRange keys, size_t max_keys) {
  CheckOpen();
  if (!error_.ok()) return error_;
  if (keys.range_end.empty()) {
    Result<bool> deleted = DeleteKey(keys.key);
    if (!deleted.ok()) return deleted.status();
    return Deleted{*deleted ? 1 : 0};
  }
  const bool endless = keys.range_end == std::string_view("\0", 1);
  const std::string_view to = endless ? std::string_view() : keys.range_end;
  if (!endless && to <= keys.key) return Deleted{};
  Result<Deleted> piece = DeleteInOrder(keys.key, to, max_keys);
  if (!piece.ok()) return Fail(piece.status());
  const ReadView& view = store_.memory.view();
  if (piece->rest.has_value() && view.latest_is_right()) {
    store_.ahead.Start(*piece->rest, to, view.files_revision);
  } else {
    store_.ahead.Stop();
  }
  return piece;
}

Result<WriteTxn::Deleted> Txn::DeleteInOrder(std::string_view from, std::string_view to,
                                             size_t max_keys) {
  const ReadView& view = store_.memory.view();
  // Unless the entry has created keys, all that it can delete are in the state before it. A walk
  // there need not sort the keys that the entry itself has changed, which may be very many.
  const int64_t at = creates_ ? revision() : store_.applied.revision();
  // A walk first sorts all other keys that are new since the last one. If there are many, this is
  // done in parts.
  if (!OrderSome(view, at, std::max(max_keys, kOrderAtOnce))) return Deleted{0, std::string(from)};
  // The walk uses the order of the windows' keys and a cursor in the files. A new version of a key
  // that it has reached changes neither.
  Deleted piece;
  KeyWalk walk(view, WalkOver::kLatest, at, from, to, max_keys,
               store_.ahead.Take(from, view.files_revision));
  for (size_t seen = 0; walk.Valid() && seen < max_keys && walk.LoadMeta(); walk.Next(), ++seen) {
    const uint64_t hash = store_.memory.keys().Hash(walk.key());
    store_.memory.keys().PrefetchSlot(hash);
    found_keys_ += walk.key();
    found_.push_back({hash, found_keys_.size(), {walk.mod(), walk.meta()}});
    if (found_.size() == kFetchAtOnce) piece.count += DeleteFound();
  }
  piece.count += DeleteFound();
  if (walk.Valid()) {
    piece.rest.emplace(walk.key());
  } else if (walk.paused()) {
    piece.rest.emplace(walk.resume_key());
  } else if (Status s = walk.status(); !s.ok()) {
    return s;
  }
  return piece;
}

int64_t Txn::DeleteFound() {
  int64_t deleted = 0;
  for (const Found& found : found_) store_.memory.keys().PrefetchState(found.hash);
  size_t begin = 0;
  for (const Found& found : found_) {
    const auto key = std::string_view(found_keys_).substr(begin, found.key_end - begin);
    begin = found.key_end;
    KeyState* state = store_.memory.keys().Find(key, found.hash);
    if (state == nullptr) state = store_.memory.AddKey(key, found.hash, found.latest);
    if (!state->live()) continue;  // deleted by an earlier operation of the entry
    DeleteNewest(state);
    ++deleted;
  }
  found_.clear();
  found_keys_.clear();
  return deleted;
}

Status Txn::DeleteHeld(std::span<const HeldKey> keys) {
  CheckOpen();
  if (!error_.ok()) return error_;
  std::array<uint64_t, kFetchAtOnce> hashes;
  while (!keys.empty()) {
    const size_t n = std::min(keys.size(), hashes.size());
    for (size_t i = 0; i < n; ++i) {
      hashes[i] = store_.memory.keys().Hash(keys[i].key);
      store_.memory.keys().PrefetchSlot(hashes[i]);
    }
    for (size_t i = 0; i < n; ++i) store_.memory.keys().PrefetchState(hashes[i]);
    for (size_t i = 0; i < n; ++i) {
      if (Status s = DeleteHeldKey(keys[i], hashes[i]); !s.ok()) return s;
    }
    keys = keys.subspan(n);
  }
  return OkStatus();
}

Status Txn::DeleteHeldKey(const HeldKey& held, uint64_t hash) {
  KeyState* state = store_.memory.keys().Find(held.key, hash);
  if (store_.memory.view().latest != LatestState::kRight) {  // see Store::was_rebuilt
    const Result<KeyState*> found = StateForChange(held.key, hash);
    if (!found.ok()) return Fail(found.status());
    state = *found;
    if (!state->live() || state->meta.lease != held.lease) return OkStatus();
  }
  if (state == nullptr) {
    if (base::expensive_checks) [[unlikely]] {
      const Result<LatestMeta> latest = store_.reader.FindLatestInFiles(held.key);
      if (!latest.ok()) return Fail(latest.status());
      CHECK(latest->meta.live() && latest->meta.lease == held.lease, "a key is held by its lease");
    }
    // For the deletion it is enough to know that the key's newest version is in the files.
    const Revision in_files{store_.memory.view().files_revision, 0};
    state = store_.memory.AddKey(held.key, hash, {in_files, {1, 1, held.lease}});
  }
  CHECK(state->live() && state->meta.lease == held.lease, "a key is held by its lease");
  store_.memory.Append(state, NextRevision(), VersionMeta{}, {});
  Count(held.key, -1);
  return OkStatus();
}

void Txn::SetSystem(std::string_view key, std::string_view value) {
  CheckOpen();
  store_.system.Set(key, value);
  if (key == kSkipsRecord) store_.applied.SetSkips(value);
}

void Txn::EraseSystem(std::string_view key) {
  CheckOpen();
  store_.system.Erase(key);
}

void Txn::SetRecord(std::string_view key, std::string_view value) {
  CheckOpen();
  store_.memory.AppendRecord(RecordJournal::Kind::kSet, key, value);
}

void Txn::AddRecord(std::string_view key, std::string_view value) {
  CheckOpen();
  store_.memory.AppendRecord(RecordJournal::Kind::kAdd, key, value);
}

void Txn::EraseRecord(std::string_view key) {
  CheckOpen();
  store_.memory.AppendRecord(RecordJournal::Kind::kErase, key, {});
}

Status Txn::Compact(int64_t revision) {
  CheckOpen();
  if (Status s = store_.applied.CheckCompaction(revision, this->revision()); !s.ok()) return s;
  store_.observers.compaction.Notify();
  store_.applied.Compact(revision);
  store_.sealer.FlushCompactionSoon();
  return OkStatus();
}

void Txn::RemoveHidden() {
  CheckOpen();
  store_.removal.RemoveAll();
}

void Txn::Commit() {
  CheckOpen();
  CHECK(error_.ok(), error_.ToString());
  store_.applied.Commit(revision(), std::exchange(made_keys_, 0));
  const bool changed = std::exchange(revisions_, 0) > 0;
  changes_ = 0;
  creates_ = false;
  store_.ahead.Stop();
  if (!store_.applied.within_entry()) store_.sealer.OnCommit();
  if (changed) store_.observers.commit.Notify();
}

}  // namespace cairn::mvcc

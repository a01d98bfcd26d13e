#include "src/store/lease/lessor.h"

#include <algorithm>
#include <bit>
#include <utility>

#include "src/base/check.h"
#include "src/base/checksum.h"
#include "src/base/ordered_key.h"
#include "src/base/wire.h"
#include "src/store/lease/record_filter.h"

namespace cairn::lease {
namespace {

constexpr std::string_view kKeyPrefix = "leasekey/";
constexpr uint8_t kRecordVersion = 3;
constexpr size_t kIdBytes = 8;
// These leases are ended side by side, so that their cache misses overlap.
constexpr size_t kFewLeases = 32;
// The size of a slice is counted in keys. Ending this many leases takes about as long as one key.
constexpr size_t kLeasesForAKey = 4;
constexpr size_t kKeysForALookUp = 16;

// Big endian, so that the records sort by id.
void AppendId(int64_t id, std::string* to) { *to += OrderedKey(static_cast<uint64_t>(id)); }

int64_t ReadId(std::string_view from) { return static_cast<int64_t>(NumberInKey(from, 0)); }

void LeaseRecordKey(int64_t id, std::string* key) {
  key->assign(kLeasePrefix);
  AppendId(id, key);
}

void KeyRecordKey(int64_t id, std::string_view held, std::string* key) {
  key->assign(kKeyPrefix);
  AppendId(id, key);
  key->append(held);
}

bool DecodeLease(std::string_view record, Lessor::Lease* lease, HeldKeys* keys) {
  WireReader r(record);
  if (r.U8() != kRecordVersion) return false;
  lease->ttl = static_cast<int64_t>(r.Varint());
  lease->remaining = static_cast<int64_t>(r.Varint());
  lease->granted = LogIndex(r.Varint());
  return r.ok() && lease->ttl >= 1 && lease->remaining >= 0 && keys->SetPacked(r.rest());
}

Status Damaged(std::string_view what) {
  return {StatusCode::kDataLoss, "leases: " + std::string(what)};
}

Status LeaseExists() {
  return {StatusCode::kFailedPrecondition, Reason::kLeaseExists, "lease already exists"};
}

Status TtlTooLarge() {
  return {StatusCode::kOutOfRange, Reason::kTtlTooLarge, "too large lease TTL"};
}

void AppendLease(const Lessor::Lease& lease, std::string* to) {
  WireWriter w(to);
  w.U8(kRecordVersion);
  w.Varint(static_cast<uint64_t>(lease.ttl));
  w.Varint(static_cast<uint64_t>(lease.remaining));
  w.Varint(lease.granted.value);
}

}  // namespace

Status LeaseNotFound() {
  return {StatusCode::kNotFound, Reason::kLeaseNotFound, "requested lease not found"};
}

std::optional<LeaseRecord> DecodeLeaseRecord(std::string_view key, std::string_view record) {
  LeaseRecord decoded;
  HeldKeys keys;
  const size_t id_at = kLeasePrefix.size();
  if (key.size() != id_at + kIdBytes || !DecodeLease(record, &decoded.lease, &keys)) {
    return std::nullopt;
  }
  decoded.id = ReadId(key.substr(id_at));
  return decoded;
}

std::string RecordWithoutKeys(const Lessor::Lease& lease) {
  std::string record;
  AppendLease(lease, &record);
  return record;
}

std::optional<std::string> RecordWithin(std::string_view prefix, std::string_view key,
                                        std::string_view record) {
  if (!key.starts_with(kLeasePrefix)) {
    const size_t held = std::min(key.size(), kKeyPrefix.size() + kIdBytes);
    if (!key.starts_with(kKeyPrefix) || !key.substr(held).starts_with(prefix)) return std::nullopt;
    return std::string(record);
  }
  Lessor::Lease lease;
  HeldKeys all, kept;
  if (!DecodeLease(record, &lease, &all)) return std::string(record);  // Load reports it
  all.Visit(std::nullopt, [&](std::string_view held, HeldKeys::Place) {
    if (held.starts_with(prefix)) kept.Add(held);
    return true;
  });
  return RecordWithoutKeys(lease).append(kept.packed());
}

bool VisitHeldKeys(std::string_view key, std::string_view record,
                   absl::FunctionRef<void(int64_t lease, std::string_view held)> visit) {
  const bool apart = key.starts_with(kKeyPrefix);
  if (!apart && !key.starts_with(kLeasePrefix)) return false;
  key.remove_prefix((apart ? kKeyPrefix : kLeasePrefix).size());
  Lessor::Lease lease;
  HeldKeys packed;
  if (key.size() < kIdBytes || (!apart && !DecodeLease(record, &lease, &packed))) return false;
  if (apart) visit(ReadId(key), key.substr(kIdBytes));
  packed.Visit(std::nullopt, [&](std::string_view held, HeldKeys::Place) {
    visit(ReadId(key), held);
    return true;
  });
  return true;
}

std::string HeldKeyRecord(int64_t lease, std::string_view held) {
  std::string key;
  KeyRecordKey(lease, held, &key);
  return key;
}

Lessor::Lessor(mvcc::Store& store) : store_(store) { store_.observers().lease = this; }

Lessor::~Lessor() { store_.observers().lease = nullptr; }

Status Lessor::Load() {
  bool sound = true;
  Status read =
      store_.VisitRecords(kLeasePrefix, [&](std::string_view key, std::string_view record) {
        key.remove_prefix(kLeasePrefix.size());
        Entry entry;
        sound = sound && key.size() == kIdBytes && DecodeLease(record, &entry.lease, &entry.keys);
        if (!sound) return;
        const int64_t id = ReadId(key);
        key_count_ += entry.keys.size();
        shards_[ShardOf(id)].try_emplace(id, std::move(entry));
        ++count_;
      });
  if (!read.ok()) return read;
  if (!sound) return Damaged("a lease's record cannot be read");
  read = store_.VisitRecords(kKeyPrefix, [&](std::string_view key, std::string_view) {
    key.remove_prefix(kKeyPrefix.size());
    Entry* entry = key.size() < kIdBytes ? nullptr : FindEntry(ReadId(key));
    sound = sound && entry != nullptr;
    if (!sound) return;
    entry->keys.AddApart(key.substr(kIdBytes));
    ++key_count_;
  });
  if (!read.ok()) return read;
  return sound ? OkStatus() : Damaged("a key is held by a lease that does not exist");
}

const Lessor::Entry* Lessor::FindEntry(int64_t id) const {
  const Shard& shard = shards_[ShardOf(id)];
  const auto found = shard.find(id);
  return found == shard.end() ? nullptr : &found->second;
}

// ---- Listing ----

LeaseListing::LeaseListing(const Lessor& lessor) : lessor_(lessor) {
  lessor_.listings_.push_back(this);
}

LeaseListing::~LeaseListing() { std::erase(lessor_.listings_, this); }

bool LeaseListing::Ahead(int64_t id) const { return Lessor::ShardOf(id) >= next_shard_; }

bool LeaseListing::Next(std::vector<int64_t>* ids) {
  if (next_shard_ == Lessor::kShards) return false;
  lessor_.VisitShard(next_shard_, [&](int64_t id, const Lessor::Lease&) {
    if (later_.empty() || !later_.contains(id)) ids->push_back(id);
  });
  if (++next_shard_ < Lessor::kShards) return true;
  ids->insert(ids->end(), gone_.begin(), gone_.end());
  return false;
}

// ---- What entries do ----

void Lessor::EncodeRecord(int64_t id, const Entry& entry) {
  LeaseRecordKey(id, &record_key_);
  record_.clear();
  AppendLease(entry.lease, &record_);
  record_ += entry.keys.packed();
}

Status Lessor::Grant(mvcc::WriteTxn& txn, int64_t id, int64_t ttl) {
  if (id == 0) return LeaseNotFound();
  if (ttl > kMaxTtl) return TtlTooLarge();
  ttl = std::max<int64_t>(ttl, 1);
  const auto [at, made] = shards_[ShardOf(id)].try_emplace(id);
  if (!made) return LeaseExists();
  at->second.lease.ttl = ttl;
  at->second.lease.granted = applied().Next();  // the entry that is being applied
  EncodeRecord(id, at->second);
  txn.AddRecord(record_key_, record_);
  ++count_;
  ++stats_.granted;
  stats_.ttl_sum += static_cast<double>(ttl);
  const auto bucket = static_cast<size_t>(std::bit_width(static_cast<uint64_t>(ttl) - 1));
  ++stats_.ttls[std::min(bucket, stats_.ttls.size() - 1)];
  for (LeaseListing* listing : listings_) listing->OnGranted(id);
  if (observer_ != nullptr) observer_->OnGranted(id, ttl);
  return OkStatus();
}

Result<bool> Lessor::EndSome(mvcc::WriteTxn& txn, size_t max_keys, Ending* ending) {
  // After a rebuild the records may name keys that the lease does not hold. The store then looks up
  // each key, which takes longer.
  if (store_.was_rebuilt()) max_keys = std::max<size_t>(max_keys / kKeysForALookUp, 1);
  size_t left = max_keys * kLeasesForAKey;
  while (true) {
    if (!ending->keys.empty()) {
      if (left < kLeasesForAKey) return true;
      const Result<size_t> deleted = DeleteKeys(txn, left / kLeasesForAKey, ending);
      if (!deleted.ok()) return deleted.status();
      left -= *deleted * kLeasesForAKey;
      if (!ending->keys.empty()) return true;
    }
    if (ending->next == ending->ids.size()) return false;
    if (left == 0) return true;
    const Result<size_t> done = EndFew(txn, left, ending);
    if (!done.ok()) return done.status();
    left -= std::min(left, *done);
  }
}

Result<size_t> Lessor::EndFew(mvcc::WriteTxn& txn, size_t max_leases, Ending* ending) {
  const size_t first = ending->next;
  const size_t n = std::min({ending->ids.size() - first, max_leases, kFewLeases});
  const auto id_at = [&](size_t i) { return ending->ids[first + i]; };
  for (size_t i = 0; i < n; ++i) shards_[ShardOf(id_at(i))].prefetch(id_at(i));
  for (size_t i = 0; i < n; ++i) {
    if (const Entry* entry = FindEntry(id_at(i))) entry->keys.PrefetchPacked();
  }
  going_.clear();
  going_.resize(n);
  deleted_.clear();
  for (size_t i = 0; i < n && i + deleted_.size() * kLeasesForAKey < max_leases; ++i) {
    ++ending->next;
    HeldKeys& keys = going_[i];
    if (!TakeOut(txn, id_at(i), ending->last, &keys)) continue;
    if (keys.AboutSize() > 1) {
      ending->id = id_at(i);
      ending->keys = std::move(keys);
      break;
    }
    keys.Visit(std::nullopt, [&](std::string_view key, HeldKeys::Place place) {
      if (place == HeldKeys::Place::kApart) {
        KeyRecordKey(id_at(i), key, &record_key_);
        txn.EraseRecord(record_key_);
      }
      deleted_.push_back({key, id_at(i)});
      return true;
    });
  }
  if (Status s = txn.DeleteHeld(deleted_); !s.ok()) return s;
  return ending->next - first + deleted_.size() * kLeasesForAKey;
}

bool Lessor::TakeOut(mvcc::WriteTxn& txn, int64_t id, LogIndex last, HeldKeys* keys) {
  Shard& shard = shards_[ShardOf(id)];
  const auto found = shard.find(id);
  if (found == shard.end() || found->second.lease.granted > last) return false;
  *keys = std::move(found->second.keys);
  shard.erase(found);
  LeaseRecordKey(id, &record_key_);
  txn.EraseRecord(record_key_);
  --count_;
  ++stats_.removed;
  for (LeaseListing* listing : listings_) listing->OnRemoved(id);
  if (observer_ != nullptr) observer_->OnRemoved(id);
  key_count_ -= keys->size();
  return true;
}

Result<size_t> Lessor::DeleteKeys(mvcc::WriteTxn& txn, size_t max, Ending* ending) {
  deleted_.clear();
  ending->keys.Visit(std::nullopt, [&](std::string_view key, HeldKeys::Place place) {
    if (deleted_.size() == max) return false;
    deleted_.push_back({key, ending->id});
    if (place != HeldKeys::Place::kApart) return true;
    KeyRecordKey(ending->id, key, &record_key_);
    txn.EraseRecord(record_key_);
    return true;
  });
  if (Status s = txn.DeleteHeld(deleted_); !s.ok()) return s;
  ending->keys.EraseFirst(deleted_.size());
  return deleted_.size();
}

Result<bool> Lessor::Remove(mvcc::WriteTxn& txn, int64_t id) {
  if (FindEntry(id) == nullptr) return false;
  Ending ending{.ids = {id}, .keys = {}};
  while (true) {
    const Result<bool> more = EndSome(txn, 1024, &ending);
    if (!more.ok()) return more.status();
    if (!*more) return true;
  }
}

void Lessor::Checkpoint(mvcc::WriteTxn& txn, int64_t id, int64_t remaining) {
  Entry* entry = FindEntry(id);
  if (entry == nullptr) return;
  if (remaining >= entry->lease.ttl) remaining = 0;
  if (remaining == entry->lease.remaining) return;
  entry->lease.remaining = remaining;
  EncodeRecord(id, *entry);
  txn.SetRecord(record_key_, record_);
}

void Lessor::SetTtl(mvcc::WriteTxn& txn, int64_t id, int64_t ttl) {
  Entry* entry = FindEntry(id);
  CHECK(entry != nullptr && ttl >= 1 && ttl <= kMaxTtl);
  entry->lease.ttl = ttl;
  entry->lease.remaining = 0;
  EncodeRecord(id, *entry);
  txn.SetRecord(record_key_, record_);
}

void Lessor::OnLeaseChange(mvcc::WriteTxn& txn, std::string_view key, int64_t from, int64_t to) {
  if (from != 0) LetGo(txn, key, from);
  if (to != 0) Hold(txn, key, to);
}

void Lessor::LetGo(mvcc::WriteTxn& txn, std::string_view key, int64_t id) {
  Entry* entry = FindEntry(id);
  const HeldKeys::Place was = entry == nullptr ? HeldKeys::Place::kNone : entry->keys.Erase(key);
  if (was == HeldKeys::Place::kNone) {
    CHECK(store_.was_rebuilt(), "a key's lease holds it");
    return;
  }
  if (was == HeldKeys::Place::kPacked) {
    EncodeRecord(id, *entry);
    txn.SetRecord(record_key_, record_);
  } else {
    KeyRecordKey(id, key, &record_key_);
    txn.EraseRecord(record_key_);
  }
  --key_count_;
}

void Lessor::Hold(mvcc::WriteTxn& txn, std::string_view key, int64_t id) {
  Entry* entry = FindEntry(id);
  CHECK(entry != nullptr, "a put under a lease that does not exist is refused");
  const HeldKeys::Place is = entry->keys.Add(key);
  if (is == HeldKeys::Place::kNone) {
    CHECK(store_.was_rebuilt(), "a key is held once");
    return;
  }
  if (is == HeldKeys::Place::kPacked) {
    EncodeRecord(id, *entry);
    txn.SetRecord(record_key_, record_);
  } else {
    KeyRecordKey(id, key, &record_key_);
    txn.AddRecord(record_key_, {});
  }
  ++key_count_;
}

// ---- Questions ----

Status Lessor::CheckLease(int64_t id) const {
  return id == 0 || FindEntry(id) != nullptr ? OkStatus() : LeaseNotFound();
}

std::optional<Lessor::Lease> Lessor::Find(int64_t id) const {
  const Entry* entry = FindEntry(id);
  if (entry == nullptr) return std::nullopt;
  return entry->lease;
}

size_t Lessor::AboutKeyCount(int64_t id) const {
  const Entry* entry = FindEntry(id);
  return entry == nullptr ? 0 : entry->keys.AboutSize();
}

size_t Lessor::KeyCount(int64_t id) const {
  const Entry* entry = FindEntry(id);
  return entry == nullptr ? 0 : entry->keys.size();
}

std::vector<std::string> Lessor::Keys(int64_t id, size_t max,
                                      const std::optional<std::string>& after) const {
  std::vector<std::string> keys;
  const Entry* entry = FindEntry(id);
  if (entry == nullptr) return keys;
  entry->keys.Visit(after, [&](std::string_view key, HeldKeys::Place) {
    if (keys.size() == max) return false;
    keys.emplace_back(key);
    return true;
  });
  return keys;
}

std::optional<std::string> Lessor::FirstKey(int64_t id, std::string_view from) const {
  const Entry* entry = FindEntry(id);
  return entry == nullptr ? std::nullopt : entry->keys.First(from);
}

std::vector<int64_t> Lessor::Ids() const {
  std::vector<int64_t> ids;
  ids.reserve(count_);
  for (const Shard& shard : shards_) {
    for (const auto& [id, entry] : shard) ids.push_back(id);
  }
  std::sort(ids.begin(), ids.end());
  return ids;
}

void Lessor::VisitShard(size_t shard,
                        absl::FunctionRef<void(int64_t id, const Lease& lease)> visit) const {
  for (const auto& [id, entry] : shards_[shard]) visit(id, entry.lease);
}

uint64_t Lessor::Hash() const {
  uint64_t sum = 0;  // a sum, so that the order does not matter
  std::string bytes;
  for (const Shard& shard : shards_) {
    for (const auto& [id, entry] : shard) {
      bytes.clear();
      WireWriter w(&bytes);
      w.U64(static_cast<uint64_t>(id));
      w.U64(static_cast<uint64_t>(entry.lease.ttl));
      w.U64(static_cast<uint64_t>(entry.lease.remaining));
      w.U64(entry.lease.granted.value);
      entry.keys.Visit(std::nullopt, [&](std::string_view key, HeldKeys::Place) {
        w.String(key);
        return true;
      });
      sum += Checksum(bytes, 1);
    }
  }
  return sum;
}

}  // namespace cairn::lease

// Lessor: the leases and the keys that they hold, as the log defines them. They are the same on
// every member at the same entry. The lessor has no clock. Only the leader knows when a lease ends
// (keeper.h), and its decision comes back as a log entry.
//
// The leases are records in the store (docs/reference/formats/records.md#commands). Each change
// writes its record in the entry's transaction, and Load reads them all. In memory, a lease takes
// about 60 bytes, and each key that it holds takes its own size once more. Ending a lease with few
// keys costs one record, one step in each of its tables, and the deletion of its keys. This matters
// because a million leases may end within a second.
//
// Use on the executor's thread only. Errors of the store are those of WriteTxn. All other errors
// are refusals, which are the same on every member and change nothing.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/container/flat_hash_set.h>

#include <array>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/store/lease/held_keys.h"
#include "src/store/mvcc/store.h"

namespace cairn::lease {

// etcd's limit, in seconds.
inline constexpr int64_t kMaxTtl = 9'000'000'000;

Status LeaseNotFound();

// Is told about changes, inside the entry that makes them.
class LessorObserver {
 public:
  virtual void OnGranted(int64_t id, int64_t ttl) = 0;
  // Revoked or expired. The Lessor no longer has the lease, and its keys are about to be deleted.
  virtual void OnRemoved(int64_t id) = 0;

 protected:
  ~LessorObserver() = default;
};

struct LessorStats {
  // Since the process started. Includes entries that are applied again after a restart.
  uint64_t granted = 0;
  uint64_t removed = 0;
  // ttls[i]: granted TTLs of at most 2^i seconds, not cumulative. The last one counts all longer
  // TTLs.
  std::array<uint64_t, 25> ttls{};
  double ttl_sum = 0;
};

class Lessor;

// The ids of all leases at the moment when the listing started. They are collected one shard at a
// time while entries continue to add and remove leases. Must be destroyed before the Lessor.
class LeaseListing {
 public:
  explicit LeaseListing(const Lessor& lessor);
  LeaseListing(const LeaseListing&) = delete;
  LeaseListing& operator=(const LeaseListing&) = delete;
  ~LeaseListing();
  // Appends some ids in no particular order. False: there are no more.
  bool Next(std::vector<int64_t>* ids);

 private:
  friend class Lessor;
  bool Ahead(int64_t id) const;
  void OnGranted(int64_t id) {
    if (Ahead(id)) later_.insert(id);
  }
  void OnRemoved(int64_t id) {
    if (Ahead(id) && later_.erase(id) == 0) gone_.push_back(id);
  }

  const Lessor& lessor_;
  size_t next_shard_ = 0;
  // In the shards that are not listed yet:
  absl::flat_hash_set<int64_t> later_;  // added since the start
  std::vector<int64_t> gone_;           // removed since the start
};

class Lessor final : private mvcc::LeaseObserver {
 public:
  // Leases are spread over this many small tables. One big table would block the loop whenever it
  // grows.
  static constexpr size_t kShards = 256;
  static size_t ShardOf(int64_t id) {
    return static_cast<size_t>(static_cast<uint64_t>(id) * 0x9e3779b97f4a7c15u >> 56);
  }

  struct Lease {
    int64_t ttl = 0;  // as granted, in seconds; at least 1
    // Seconds left at the last checkpoint. 0: the whole TTL, because there was no checkpoint since
    // the last keep-alive.
    int64_t remaining = 0;
    LogIndex granted;  // the entry that granted it
  };

  // `store` must outlive the lessor, which becomes its lease observer.
  explicit Lessor(mvcc::Store& store);
  Lessor(const Lessor&) = delete;
  Lessor& operator=(const Lessor&) = delete;
  ~Lessor() override;

  // Leases to end, and the progress so far.
  struct Ending {
    std::vector<int64_t> ids;
    LogIndex last = LogIndex(UINT64_MAX);  // the index for IsAbsent
    // Used only by the Lessor:
    size_t next = 0;  // position in ids
    int64_t id = 0;   // the lease whose keys are being deleted
    HeldKeys keys;    // its keys that are not deleted yet
  };

  // Call it after the store's Open and before the first entry. DataLoss: a record is damaged.
  Status Load();
  // There is only one observer; null removes it.
  void SetObserver(LessorObserver* observer) { observer_ = observer; }

  // ---- What entries do ----
  // NotFound for id 0, OutOfRange, FailedPrecondition as etcd's.
  Status Grant(mvcc::WriteTxn& txn, int64_t id, int64_t ttl);
  // Ends leases in the given order and deletes the keys of each in key order. Ids without a lease
  // (IsAbsent) are skipped. One entry may take many slices. A slice deletes about `max_keys` keys
  // at most, or ends four times as many leases if they hold no keys. True: there is more to do.
  Result<bool> EndSome(mvcc::WriteTxn& txn, size_t max_keys, Ending* ending);
  // Ends one lease in a single step. False: there is no such lease.
  Result<bool> Remove(mvcc::WriteTxn& txn, int64_t id);
  // Records how much of the lease's time is left; 0: all of it. Does nothing if there is no such
  // lease.
  void Checkpoint(mvcc::WriteTxn& txn, int64_t id, int64_t remaining);
  // Gives an existing lease a new TTL, all of which is left. No Keeper may be timing the leases.
  void SetTtl(mvcc::WriteTxn& txn, int64_t id, int64_t ttl);

  // ---- Queries ----
  // The last entry whose effects are all visible here.
  LogIndex applied() const { return store_.applied().index; }
  // Whether the lease does not exist, or was granted after the entry `index`.
  bool IsAbsent(int64_t id, LogIndex index) const {
    const Entry* entry = FindEntry(id);
    return entry == nullptr || entry->lease.granted > index;
  }
  // For callers that are about to look up many leases.
  void Prefetch(int64_t id) const { shards_[ShardOf(id)].prefetch(id); }
  // Whether a put may use this lease. 0 means no lease and is allowed. Error: NotFound.
  Status CheckLease(int64_t id) const;
  std::optional<Lease> Find(int64_t id) const;
  size_t count() const { return count_; }
  size_t key_count() const { return key_count_; }
  // The keys of a lease: an estimate of their number (HeldKeys::AboutSize), the exact number, and
  // the first `max` keys after `after`, in order.
  size_t AboutKeyCount(int64_t id) const;
  size_t KeyCount(int64_t id) const;
  std::vector<std::string> Keys(int64_t id, size_t max = SIZE_MAX,
                                const std::optional<std::string>& after = std::nullopt) const;
  // The first key of a lease that is not below `from`.
  std::optional<std::string> FirstKey(int64_t id, std::string_view from) const;
  // All leases, sorted by id.
  std::vector<int64_t> Ids() const;
  // The leases of one shard, in no particular order.
  void VisitShard(size_t shard,
                  absl::FunctionRef<void(int64_t id, const Lease& lease)> visit) const;
  // A hash of all leases and their keys. Equal on all members at the same entry. For tests.
  uint64_t Hash() const;
  const LessorStats& stats() const { return stats_; }
  // The store's nearly_overloaded: expired leases can wait.
  bool should_wait() const { return store_.nearly_overloaded(); }

 private:
  struct Entry {
    Lease lease;
    HeldKeys keys;
  };
  using Shard = absl::flat_hash_map<int64_t, Entry>;

  void OnLeaseChange(mvcc::WriteTxn& txn, std::string_view key, int64_t from, int64_t to) override;
  // These update the keys of a lease and its records.
  void LetGo(mvcc::WriteTxn& txn, std::string_view key, int64_t id);
  void Hold(mvcc::WriteTxn& txn, std::string_view key, int64_t id);
  // Writes to record_key_ and record_.
  void EncodeRecord(int64_t id, const Entry& entry);
  // Ends the next few leases and deletes their keys. It stops after a lease with many keys, and
  // leaves those to the next call of DeleteKeys. Returns the work done, counted in leases. A key
  // counts as kLeasesForAKey leases.
  Result<size_t> EndFew(mvcc::WriteTxn& txn, size_t max_leases, Ending* ending);
  // Removes the lease, but does not delete its keys. False: there is no such lease.
  bool TakeOut(mvcc::WriteTxn& txn, int64_t id, LogIndex last, HeldKeys* keys);
  // Deletes the first `max` keys and removes them from `ending`. Returns how many.
  Result<size_t> DeleteKeys(mvcc::WriteTxn& txn, size_t max, Ending* ending);
  const Entry* FindEntry(int64_t id) const;
  Entry* FindEntry(int64_t id) {
    return const_cast<Entry*>(static_cast<const Lessor*>(this)->FindEntry(id));
  }

  mvcc::Store& store_;
  LessorObserver* observer_ = nullptr;
  std::array<Shard, kShards> shards_;
  size_t count_ = 0;
  size_t key_count_ = 0;
  LessorStats stats_;
  friend class LeaseListing;
  mutable std::vector<LeaseListing*> listings_;  // in progress
  // Members only to avoid allocations:
  std::string record_key_, record_;
  std::vector<HeldKeys> going_;
  std::vector<mvcc::WriteTxn::HeldKey> deleted_;
};

// The records of leases, for readers of the store's files.
inline constexpr std::string_view kLeasePrefix = "lease/";  // then the id, in rising order
struct LeaseRecord {
  int64_t id = 0;
  Lessor::Lease lease;
};
// Nothing: it is damaged.
std::optional<LeaseRecord> DecodeLeaseRecord(std::string_view key, std::string_view record);
// The record of this lease if it held no keys.
std::string RecordWithoutKeys(const Lessor::Lease& lease);

}  // namespace cairn::lease

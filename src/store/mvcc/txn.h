// Txn: the changes of one entry (WriteTxn). It decides which version each change makes, and counts
// the keys that come and go. The store's parts do the rest, and each keeps its own rules.
//
// On the store's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/check.h"
#include "src/store/mvcc/applied_point.h"
#include "src/store/mvcc/files/sealer.h"
#include "src/store/mvcc/latest_ahead.h"
#include "src/store/mvcc/memory/memory.h"
#include "src/store/mvcc/memory/upcoming_keys.h"
#include "src/store/mvcc/range_counts.h"
#include "src/store/mvcc/reader.h"
#include "src/store/mvcc/removal.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/system_records.h"

namespace cairn::mvcc {

class Txn final : public WriteTxn {
 public:
  // The parts of the store that it works on. All outlive it.
  struct Parts {
    AppliedPoint& applied;
    Memory& memory;
    Reader& reader;
    UpcomingKeys& upcoming;
    RangeCounts& counts;
    LatestAhead& ahead;
    SystemRecords& system;
    Removal& removal;
    Sealer& sealer;
    StoreObservers& observers;
  };
  explicit Txn(const Parts& store) : store_(store) {}
  // See Store::ExpectReadsBeforeWrites.
  void ExpectMissingKeys() { expects_missing_ = true; }

  Result<RangeSummary> Range(const RangeSpec& spec, Visitor visit) override;
  Status CheckRevision(int64_t revision) const override;
  Status Put(std::string_view key, std::string_view value, int64_t lease) override;
  Status Add(std::string_view key, std::string_view value, int64_t lease) override;
  Result<int64_t> DeleteRange(KeyRange keys) override;
  Result<Deleted> DeleteSome(KeyRange keys, size_t max_keys) override;
  Status DeleteHeld(std::span<const HeldKey> keys) override;
  void BeginRevision() override { changes_ = 0; }
  void SkipTo(int64_t revision) override;
  Status Import(const Change& change) override;
  int64_t revision() const override { return store_.applied.revision() + revisions_; }
  void SetSystem(std::string_view key, std::string_view value) override;
  void EraseSystem(std::string_view key) override;
  void SetRecord(std::string_view key, std::string_view value) override;
  void AddRecord(std::string_view key, std::string_view value) override;
  void EraseRecord(std::string_view key) override;
  Status Compact(int64_t revision) override;
  void RemoveHidden() override;
  void Commit() override;
  void Prefetch(std::span<const std::string> keys) override;

 private:
  void CheckOpen() const { CHECK(store_.applied.open()); }
  Revision NextRevision() {
    if (changes_ == 0) ++revisions_;
    return {revision(), changes_++};
  }
  // True if the table has all live keys, and lacks the single key that the spec asks for.
  bool IsCertainlyMissing(const RangeSpec& spec) const;
  // What is known of the key. Asks the files if the table lacks it, and adds an entry even if the
  // key does not exist.
  Result<KeyState*> StateForChange(std::string_view key, uint64_t hash);
  // Adds the version, and tells the lease observer if the key's lease changes.
  void Append(KeyState* state, Revision revision, const VersionMeta& meta, std::string_view value);
  Result<bool> DeleteKey(std::string_view key);
  void DeleteNewest(KeyState* state);
  // DeleteSome for [from, to). An empty `to` means no end.
  Result<Deleted> DeleteInOrder(std::string_view from, std::string_view to, size_t max_keys);
  // The key was created (1) or deleted (-1).
  void Count(std::string_view key, int64_t n) {
    made_keys_ += n;
    store_.counts.Add(key, n);
  }
  Status DeleteHeldKey(const HeldKey& held, uint64_t hash);
  // Deletes the keys in found_ that are still there. Returns their number.
  int64_t DeleteFound();
  // Remembers an error of the files: see WriteTxn.
  Status Fail(Status error);

  // A live key that a walk has found.
  struct Found {
    uint64_t hash;
    size_t key_end;  // in found_keys_, where the next one begins
    LatestMeta latest;
  };

  const Parts store_;
  std::vector<Found> found_;
  std::string found_keys_;
  int64_t revisions_ = 0;  // that this entry has made or skipped
  int64_t changes_ = 0;    // in the present one
  int64_t made_keys_ = 0;  // keys created minus keys deleted
  bool creates_ = false;   // a key that did not exist
  bool expects_missing_ = false;
  Status error_;
};

}  // namespace cairn::mvcc

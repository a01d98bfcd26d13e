// AppliedPoint: the position of the store: the last entry applied, the revisions, and the number of
// live keys. The files hold the same values as of their last flush (DurablePoint).
//
// An entry counts once its transaction is committed. Until then, all others see the previous point.
// In a batch the revisions move with each transaction, and the entry only at the end.
#pragma once

#include <cstdint>
#include <string_view>
#include <vector>

#include "src/base/check.h"
#include "src/base/status.h"
#include "src/raft/types.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/skips.h"

namespace cairn::mvcc {

// The errors of Store::Range.
Status FutureRevision();
Status RevisionIsCompacted();

class AppliedPoint {
 public:
  // Called before the first entry, with the point of the files.
  void Restore(const DurablePoint& point) { point_ = point; }

  const DurablePoint& get() const { return point_; }
  raft::EntryId entry() const { return point_.applied; }
  int64_t revision() const { return point_.revision; }
  int64_t compacted_revision() const { return point_.compacted_revision; }
  int64_t keys() const { return point_.keys; }

  // One entry is open at a time. Its index is the one after the last entry's.
  void Begin(raft::EntryId entry) {
    CheckNext(entry);
    open_ = true;
    open_entry_ = entry;
  }
  bool open() const { return open_; }
  void Commit(int64_t revision, int64_t made_keys) {
    open_ = false;
    if (!in_batch_) point_.applied = open_entry_;
    point_.revision = revision;
    point_.keys += made_keys;
  }
  // The entry changes nothing here.
  void Skip(raft::EntryId entry) {
    CheckNext(entry);
    if (!in_batch_) point_.applied = entry;
  }
  // See Store::BeginBatch.
  void BeginBatch() {
    CHECK(!within_entry(), "one entry at a time");
    in_batch_ = true;
  }
  void EndBatch(raft::EntryId entry) {
    in_batch_ = false;
    Skip(entry);
  }
  bool in_batch() const { return in_batch_; }
  // The store may have changes that entry() does not cover.
  bool within_entry() const { return open_ || in_batch_; }

  // The revision that a spec for `revision` reads at; 0: the newest. `newest` is the last revision
  // that the spec may see.
  Result<int64_t> Resolve(int64_t revision, int64_t newest) const {
    if (revision > newest) return FutureRevision();
    if (revision <= 0) revision = newest;
    if (revision < point_.compacted_revision) return RevisionIsCompacted();
    // A compaction may name a skipped revision, and copies of the store begin by reading there.
    if (revision < newest && revision > point_.compacted_revision &&
        EndOfSkip(skips_, revision) != 0)
      return RevisionIsCompacted();
    return revision;
  }
  // Takes the value of kSkipsRecord.
  void SetSkips(std::string_view record) { skips_ = DecodeSkips(record); }

  // Returns the errors of WriteTxn::Compact.
  Status CheckCompaction(int64_t revision, int64_t current) const {
    if (revision <= point_.compacted_revision) return RevisionIsCompacted();
    if (revision > current) return FutureRevision();
    return OkStatus();
  }
  void Compact(int64_t revision) { point_.compacted_revision = revision; }

  // Corrects the number of keys, which was too low by this many.
  void CorrectKeys(int64_t miscounted) { point_.keys += miscounted; }

 private:
  void CheckNext(raft::EntryId entry) const {
    CHECK(!open_, "one transaction at a time");
    CHECK_EQ(entry.index, point_.applied.index.Next());
    CHECK_GE(entry.term, point_.applied.term);
  }

  DurablePoint point_;
  std::vector<mvcc::Skip> skips_;
  bool open_ = false, in_batch_ = false;
  raft::EntryId open_entry_;
};

}  // namespace cairn::mvcc

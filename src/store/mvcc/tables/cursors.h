// Cursors over the entries of tables as they are stored: with deletions, addresses and entries that
// newer runs replace. A cursor that ends early has an error, until its next Seek.
#pragma once

#include <memory>
#include <span>
#include <string>
#include <vector>

#include "src/store/mvcc/tables/block.h"
#include "src/store/mvcc/tables/table.h"

namespace cairn::mvcc::tables {

class RunCursor {
 public:
  // `run` outlives it.
  explicit RunCursor(const Run& run, Wait wait = Wait::kYes) : run_(&run), wait_(wait) {}
  const Run& run() const { return *run_; }

  void Seek(std::string_view target) { SeekIn(TablesFrom(run_->tables, target), target); }
  // The same in some of the run's tables. The first one has a key at or after the target.
  void SeekIn(std::span<const std::shared_ptr<const Table>> tables, std::string_view target);
  // For a merge: it reads far ahead from the start, and leaves the cache alone.
  void ReadAll();
  void Next() {
    block_.Next();
    if (!block_.Valid()) NextBlock();
  }

  bool Valid() const { return valid_; }
  const Status& status() const { return status_; }
  std::string_view key() const { return block_.key(); }
  EntryKind kind() const { return block_.kind(); }
  std::string_view value() const { return block_.value(); }

 private:
  void NextBlock();
  // These return false after an error.
  bool EnterTable();
  bool EnterBlock();
  Result<const char*> ReadAhead(const StoredFile& file, Place place);
  bool Fail(Status why);

  const Run* run_;
  Wait wait_;
  std::span<const std::shared_ptr<const Table>> tables_;  // from the current one on
  BlockCursor index_, block_;
  SharedString index_bytes_;  // the cache may drop them meanwhile
  SharedBuffer cached_;       // the current block, unless that is in `ahead_`
  std::string ahead_;         // of the current table
  uint64_t ahead_at_ = 0;
  size_t blocks_in_a_row_ = 0;
  bool reads_all_ = false, valid_ = false;
  Status status_;
};

// The entries of several runs by key, and within a key newest first.
class MergingCursor {
 public:
  // The runs outlive it.
  explicit MergingCursor(const Runs& runs, Wait wait = Wait::kYes);

  // `position` moves the cursor of each run.
  template <class Position>
  void Start(Position position) {
    order_.clear();
    shadowed_ = false;
    status_ = OkStatus();
    for (RunCursor& cursor : cursors_) {
      position(cursor);
      if (!Insert(cursor)) return;
    }
  }
  void Next();

  bool Valid() const { return !order_.empty(); }
  const Status& status() const { return status_; }
  const RunCursor& entry() const { return *order_.back(); }
  // A newer run has this key too.
  bool shadowed() const { return shadowed_; }

 private:
  bool Insert(RunCursor& cursor);

  std::vector<RunCursor> cursors_;  // newest first
  std::vector<RunCursor*> order_;   // the valid ones; the last is the current one
  bool shadowed_ = false;
  Status status_;
};

}  // namespace cairn::mvcc::tables

// Merge: replaces neighbouring runs of a family by one, in steps. It leaves out entries that newer
// ones replace, and what compactions hide. If it ends before its last step, nothing has changed.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>

#include "src/store/mvcc/files/hidden_versions.h"
#include "src/store/mvcc/tables/cursors.h"
#include "src/store/mvcc/tables/merge_plan.h"
#include "src/store/mvcc/tables/run_writer.h"

namespace cairn::mvcc::tables {

class Merge {
 public:
  // `plan` is about `runs`, which are all of the family. No other merge has any of the planned ones.
  Merge(Folder& folder, Family family, const Runs& runs, const MergePlan& plan, int64_t bound);

  Family family() const { return family_; }
  const Run* newest() const { return inputs_.front().get(); }
  // An estimate of what is still to be read, and so of the room that it needs.
  uint64_t bytes_left() const { return table_bytes_left_ + value_bytes_left_; }

  // Returns the bytes that it has read. After an error or once it is done, it must end.
  Result<uint64_t> Step();
  bool done() const { return done_; }
  // Its end leaves the files that it has written to the next start.
  void LeaveFiles() { writer_.Keep(); }

 private:
  void ChooseValuesToMove(MergePlan::Rewrite rewrite);
  void DivideTables(bool adopts);
  bool SeesAllOlderVersions(const Runs& runs) const;
  bool Drops(const RunCursor& entry);
  Status Take(const RunCursor& entry, uint64_t* read);
  Status Finish();

  Folder& folder_;
  const Family family_;
  const int64_t bound_;
  const Runs inputs_;
  const bool has_oldest_;
  std::map<uint64_t, ValueFile> values_;  // of the inputs, less what is dropped or moved
  std::set<uint64_t> moving_;             // those whose values go into new files
  Runs rewritten_;                        // the inputs with only the tables that are read
  Tables adopted_;                        // the others; the last comes first
  uint64_t entries_left_ = 0, table_bytes_left_ = 0, value_bytes_left_ = 0;
  std::optional<HiddenVersions> hidden_;
  std::optional<MergingCursor> cursor_;
  RunWriter writer_;
  std::string value_;
  bool done_ = false;
};

}  // namespace cairn::mvcc::tables

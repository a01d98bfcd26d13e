// History: brings all versions of all keys from a backup into a member's files.
//
// The backup is in the order of revisions, while the files are in the order of keys. So the
// versions are written as a running store does it: in windows, each sorted and flushed by itself.
// Merges of the files do the rest.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string_view>

#include "src/base/status.h"
#include "src/services/etcd/bolt/reader.h"
#include "src/services/etcd/restore/backup_records.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::etcd::restore {

// Call Load (or Begin, AddOld and EndOld), then Add for any later changes, then Finish. DataLoss: the
// database or a change is damaged. After an error the files are of no use.
class History {
 public:
  // `files` are empty, and outlive all calls. `memory` is the limit of the process. `seed` is for
  // the table of keys.
  History(mvcc::SortedFiles& files, uint64_t memory, uint64_t seed);
  History(const History&) = delete;
  History& operator=(const History&) = delete;
  ~History();

  Status Load(const bolt::Reader& database, int64_t compacted_revision);
  // The same for versions from elsewhere, in the order of their revisions and up to `revision`.
  void Begin(int64_t compacted_revision);
  Status AddOld(const mvcc::Change& change);
  // It reads all keys, and asks `go_on` before each. Cancelled: that has said no.
  Status EndOld(int64_t revision, const std::function<bool()>& go_on = {});
  // Takes the changes that follow the database, without a gap.
  Status Add(const mvcc::Change& change);
  // Completes the files, with a durable point before the first entry. Its time does not depend on
  // their size.
  //
  // If `bump_revision` is not 0, the revision rises by this much, and everything up to there counts
  // as compacted. So programs that know later revisions than the backup notice that they must read
  // everything again. InvalidArgument: the revision cannot rise by that much.
  Result<mvcc::DurablePoint> Finish(const BackupRecords& records, uint64_t bump_revision = 0);

  int64_t revision() const { return point_.revision; }
  const LeasedKeys& leased_keys() const { return leased_keys_; }

 private:
  class Writer;
  Status CountKeys(const std::function<bool()>& go_on);

  mvcc::SortedFiles& files_;
  const uint64_t memory_;
  const uint64_t seed_;
  std::unique_ptr<Writer> writer_;
  mvcc::DurablePoint point_;
  LeasedKeys leased_keys_;
};

}  // namespace cairn::etcd::restore

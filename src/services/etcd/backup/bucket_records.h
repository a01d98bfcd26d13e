// BucketRecords: the records of one bucket of a backup, in the order of their keys.
#pragma once

#include <atomic>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/services/etcd/backup/records.h"
#include "src/services/etcd/backup/revision_order.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::etcd::backup {

// Errors of Next are those of the files. DataLoss also if they hold something that no member writes.
class BucketRecords {
 public:
  virtual ~BucketRecords() = default;
  // Moves to the next record, or to the first one. False: there are no more.
  virtual Result<bool> Next() = 0;
  // Both are valid until the next move.
  virtual std::string_view key() const = 0;
  virtual std::string_view value() const = 0;
};

// The order of `records` does not matter.
std::unique_ptr<BucketRecords> ListedRecords(std::vector<Record> records);
std::unique_ptr<BucketRecords> LeaseRecords(mvcc::SortedFiles& files);

// Lists what a backup holds in the bucket `key`: all versions that a compaction at `compacted` does
// not hide.
class VersionLister {
 public:
  VersionLister(mvcc::SortedFiles& files, int64_t compacted);
  // Reads about `bytes` of the files. False: all versions are listed.
  Result<bool> Step(size_t bytes, RevisionOrder* versions);

 private:
  const std::unique_ptr<mvcc::SortedFiles::Cursor> cursor_;
  const int64_t compacted_;
  std::string at_;       // the key of the last version, as the files have it
  uint64_t place_ = 0;   // of the cursor
  bool hidden_ = false;  // a newer version hides the rest of that key
};
// Their records. Values are read in batches, each in the order of the files.
std::unique_ptr<BucketRecords> VersionRecords(const RevisionOrder& versions,
                                              mvcc::SortedFiles& files,
                                              const std::atomic<bool>& stop);
// The same keys. The values have the right sizes, but not the right bytes.
std::unique_ptr<BucketRecords> VersionSizes(const RevisionOrder& versions);

}  // namespace cairn::etcd::backup

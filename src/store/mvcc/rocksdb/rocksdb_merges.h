// RocksDbMerges: when RocksDB merges its files, how fast, and how the disk space is returned.
// Internal to the files on RocksDB.
//
// RocksDB merges by itself as batches arrive, at full speed. RemoveHidden and Reclaim merge whole
// families on top of that, at a limited speed.
//
// Threads: as SortedFiles says.
#pragma once

#include <rocksdb/options.h>

#include <atomic>
#include <cstdint>
#include <memory>
#include <mutex>
#include <string>

#include "src/base/status.h"
#include "src/store/mvcc/rocksdb/rocksdb_commons.h"
#include "src/store/mvcc/rocksdb/rocksdb_families.h"
#include "src/store/mvcc/rocksdb/rocksdb_files.h"

namespace cairn::mvcc {

class MergeListener;

class RocksDbMerges {
 public:
  // `database` is opened later and outlives this. `folder` is on the disk whose free space counts.
  RocksDbMerges(const Database& database, std::string folder, const RocksDbOptions& options);
  ~RocksDbMerges();

  // Before the database is opened: its merges report here, and heed the limit and the bound.
  void Register(rocksdb::DBOptions* options);
  void Register(Family family, rocksdb::ColumnFamilyOptions* options);

  // See SortedFiles.
  void DropHiddenBelow(int64_t bound) { filters_->bound = bound; }
  Result<uint64_t> CountVersions() const;
  Status RemoveHidden();
  Status Reclaim();
  void SetAwaited(bool awaited);
  void Stop();

  // For batches, before they are ingested. Both give up after two seconds.
  //
  // Waits while merges are so late that a read must ask too many files. Stop ends the wait.
  void WaitUntilCaughtUp();
  // Waits until readers see all levels that have files.
  void WaitForReaders();
  // Whether readers see files in the family's lowest level. It keeps some from its first merge on.
  bool HasLowestLevel(Family family) const;

  // Held while files are deleted out of turn, and while a checkpoint is made.
  std::mutex& deletions() { return deletions_; }

 private:
  struct Extent {
    uint64_t entries = 0, deletions = 0, bytes = 0;
  };

  uint64_t OverlappingFiles() const;
  bool ReadersSeeAllLevels() const;
  bool IsMerging(Family family) const;
  Result<Extent> Measure(Family family) const;
  Status MergeWhole(Family family, uint64_t bytes);
  bool BeginLimited(Family family);

  const Database& database_;
  const std::string folder_;
  const RocksDbOptions options_;
  const std::shared_ptr<MergeListener> listener_;
  const std::shared_ptr<HiddenVersionsFilters> filters_;
  MergeSpeed& speed_;
  // Changed under the listener's mutex.
  std::atomic<bool> stopped_ = false;
  std::mutex deletions_;
};

}  // namespace cairn::mvcc

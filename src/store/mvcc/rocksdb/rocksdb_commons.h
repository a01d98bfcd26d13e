// RocksDbCommons: what the databases of a process have together. Their threads are those of
// RocksDB's default environment. Internal to the files on RocksDB; any thread may use it.
#pragma once

#include <rocksdb/cache.h>
#include <rocksdb/file_system.h>
#include <rocksdb/rate_limiter.h>

#include <cstdint>
#include <memory>
#include <mutex>
#include <set>

#include "src/store/mvcc/rocksdb/rocksdb_files.h"
#include "src/store/mvcc/rocksdb/unwaiting_reads.h"

namespace cairn::mvcc {

// The speed of all merges. It is limited while some database merges a whole family.
class MergeSpeed {
 public:
  explicit MergeSpeed(int64_t limit) : limit_(limit) {}
  const std::shared_ptr<rocksdb::RateLimiter>& limiter() const { return limiter_; }

  void BeginLimit(const void* database) {
    const std::lock_guard lock(mutex_);
    limited_by_.insert(database);
    limiter_->SetBytesPerSecond(limit_);
  }
  void EndLimit(const void* database) {
    const std::lock_guard lock(mutex_);
    limited_by_.erase(database);
    if (limited_by_.empty()) limiter_->SetBytesPerSecond(kNoLimit);
  }
  // Somebody waits for a merge. There is no limit until the next BeginLimit.
  void Hurry() {
    const std::lock_guard lock(mutex_);
    limiter_->SetBytesPerSecond(kNoLimit);
  }

 private:
  static constexpr int64_t kNoLimit = int64_t{1} << 40;

  const int64_t limit_;
  const std::shared_ptr<rocksdb::RateLimiter> limiter_{rocksdb::NewGenericRateLimiter(kNoLimit)};
  std::mutex mutex_;
  std::set<const void*> limited_by_;  // guarded by mutex_
};

struct RocksDbCommons {
  RocksDbCommons(const RocksDbOptions& options, int table_descriptors)
      : cache(rocksdb::NewLRUCache(options.block_cache_bytes, /*num_shard_bits=*/2)),
        files(options.file_system != nullptr ? options.file_system
                                             : NewUnwaitingFileSystem(table_descriptors)),
        speed(options.reclaim_bytes_per_second) {}

  const std::shared_ptr<rocksdb::Cache> cache;
  const std::shared_ptr<rocksdb::FileSystem> files;
  MergeSpeed speed;
};

}  // namespace cairn::mvcc

// RocksDbFiles: SortedFiles on RocksDB, as releases up to 0.2 have them. A member uses them until it
// may convert them (tables/conversion.h).
//
// There is one column family for each family. A batch is one SST file for each, written and synced beside the database. One edit of the manifest then
// ingests them over all families. RocksDB's memtables, write-ahead log and write stalls are never
// used.
//
// In its folder, db/ belongs to RocksDB. new/ holds the files of a batch until they are ingested.
// The next Open removes what a crash left there.
//
// Debian 12 ships RocksDB 7.8, which has faults that this use of it meets. Each is described where
// it is avoided: rocksdb_batch.cc, rocksdb_files.cc, rocksdb_merges.cc, manifest_guard.h and
// unwaiting_reads.h. rocksdb_faults_test.cc and tests/soak show that they are avoided.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string>

#include "src/store/mvcc/files/sorted_files.h"

namespace rocksdb {
class FileSystem;
}

namespace cairn::mvcc {

struct RocksDbCommons;

struct RocksDbOptions {
  size_t block_cache_bytes = 32 << 20;  // data blocks
  int max_open_files = 512;             // each holds its index and filters, up to about 1 MB
  // LZ4 for the lowest level: less disk, and about 1 us more for a read that misses the cache.
  bool compress = false;
  int background_jobs = 2;  // threads that merge, at low priority
  // The most files in a family that a read may have to ask one by one. While there are more, a
  // batch waits on its worker for merges to catch up, and the store says that it is overloaded.
  int max_overlapping_files = 40;
  // What RemoveHidden and Reclaim may write, unless a batch waits for merges.
  int64_t reclaim_bytes_per_second = 64 << 20;
  // Where the database lies; null: NewUnwaitingFileSystem() (unwaiting_reads.h). Tests put one here
  // that fails.
  std::shared_ptr<rocksdb::FileSystem> file_system = nullptr;
  std::shared_ptr<RocksDbCommons> commons = nullptr;  // see Shared
};

// All databases that are opened with the result have one block cache, one limit for the speed of
// merges, and this many descriptors for their tables. Further tables are opened for each read.
RocksDbOptions Shared(RocksDbOptions options, int table_descriptors);

// `folder` is created if missing; its parent must exist. DataLoss when the database is damaged,
// Unavailable when another process has it open.
Result<std::unique_ptr<SortedFiles>> OpenRocksDbFiles(const std::string& folder,
                                                      const RocksDbOptions& options);
// To read only: changes no file, and others may do the same at the same time. The files then take
// neither batches nor merges.
Result<std::unique_ptr<SortedFiles>> OpenRocksDbFilesToRead(const std::string& folder,
                                                            const RocksDbOptions& options);

}  // namespace cairn::mvcc

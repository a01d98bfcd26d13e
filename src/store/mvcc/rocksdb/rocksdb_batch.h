// RocksDbBatch: one SST file for each family, written and synced beside the database, then ingested
// over all families in one edit of RocksDB's manifest. Internal to the files on RocksDB.
#pragma once

#include <rocksdb/options.h>
#include <rocksdb/sst_file_writer.h>

#include <array>
#include <cstdint>
#include <memory>
#include <string>
#include <string_view>

#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/rocksdb/rocksdb_families.h"
#include "src/store/mvcc/rocksdb/rocksdb_merges.h"

namespace cairn::mvcc {

// What every batch needs of the files that it is for.
struct BatchHome {
  const Database& database;
  RocksDbMerges& merges;
  std::string folder;                                    // where batches are written
  std::array<rocksdb::Options, kFamilies> options = {};  // by Family
  uint64_t next_file = 1;
};

class RocksDbBatch final : public SortedFiles::Batch {
 public:
  explicit RocksDbBatch(BatchHome* home) : home_(*home) {}
  ~RocksDbBatch() override;
  void Put(Family family, std::string_view key, std::string_view value) override;
  void Delete(Family family, std::string_view key) override;
  Status Commit() override;

 private:
  struct Table {
    std::unique_ptr<rocksdb::SstFileWriter> writer;
    std::string path;
  };
  void Note(const rocksdb::Status& s) {
    if (!s.ok() && error_.ok()) error_ = s;
  }
  rocksdb::SstFileWriter& Writer(Family family);

  BatchHome& home_;
  std::array<Table, kFamilies> tables_;  // by Family
  rocksdb::Status error_;                // the first one
};

}  // namespace cairn::mvcc

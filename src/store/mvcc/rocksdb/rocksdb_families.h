// How RocksDB stores the four families: a column family for each, with its options and filters.
// Internal to the files on RocksDB.
#pragma once

#include <rocksdb/cache.h>
#include <rocksdb/compaction_filter.h>
#include <rocksdb/db.h>
#include <rocksdb/options.h>

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <memory>
#include <vector>

#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/rocksdb/rocksdb_files.h"

namespace cairn::mvcc {

inline constexpr std::array<const char*, kFamilies> kFamilyNames = {"versions", "revisions",
                                                                    "latest", "system"};

inline size_t IndexOf(Family family) { return static_cast<size_t>(family); }

// An open database. Whoever opens it also closes it, with its handles.
struct Database {
  rocksdb::ColumnFamilyHandle* handle(Family family) const { return handles[IndexOf(family)]; }
  rocksdb::DB* operator->() const { return db.get(); }

  std::unique_ptr<rocksdb::DB> db;
  std::vector<rocksdb::ColumnFamilyHandle*> handles;  // by Family, then RocksDB's default one
};

// Leaves out of every merge of the versions family what the store's compactions hide.
class HiddenVersionsFilters final : public rocksdb::CompactionFilterFactory {
 public:
  const char* Name() const override { return "cairn.HiddenVersionsFilters"; }
  std::unique_ptr<rocksdb::CompactionFilter> CreateCompactionFilter(
      const rocksdb::CompactionFilter::Context& context) override;

  std::atomic<int64_t> bound = 0;  // 0: nothing has been compacted
};

rocksdb::DBOptions DatabaseOptions(const RocksDbOptions& from);
rocksdb::ColumnFamilyOptions FamilyOptions(Family family, const RocksDbOptions& from,
                                           const std::shared_ptr<rocksdb::Cache>& cache);
// For the default family, which RocksDB insists on.
rocksdb::ColumnFamilyOptions UnusedFamilyOptions();

}  // namespace cairn::mvcc

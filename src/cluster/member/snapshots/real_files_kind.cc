#include <memory>
#include <string>
#include <utility>

#include "src/cluster/member/snapshots/file_sets.h"
#include "src/legacy/store/conversion.h"
#include "src/legacy/store/rocksdb_files.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::member {

FilesKind RealFilesKind(int descriptors, size_t block_cache_bytes, size_t index_bytes) {
  using OpenedFiles = Result<std::unique_ptr<mvcc::SortedFiles>>;
  // All copies of this kind, and so all stores, share the caches and the descriptors.
  const mvcc::tables::Options tables{
      .table_cache = mvcc::tables::NewTableCache(block_cache_bytes, descriptors, index_bytes)};
  FilesKind kind;
  kind.open = [tables](env::FileSystem& files, const std::string& set) -> OpenedFiles {
    const Result<bool> is_old = legacy::IsRocksDb(files, set);
    if (!is_old.ok()) return is_old.status();
    if (!*is_old) return mvcc::tables::Open(files, set, tables);
    OpenedFiles old = legacy::OpenRocksDbFiles(files, set);
    if (!old.ok()) return old;
    // It may hold a batch that RocksDB never took in.
    if (Status s = env::RemoveTree(files, set + "/new"); !s.ok()) return s;
    return legacy::Convert(*std::move(old), files, set, tables);
  };
  kind.open_to_read = [tables](env::FileSystem& files, const std::string& set) -> OpenedFiles {
    const Result<bool> is_old = legacy::IsRocksDb(files, set);
    if (!is_old.ok()) return is_old.status();
    return *is_old ? legacy::OpenRocksDbFiles(files, set)
                   : mvcc::tables::OpenToRead(files, set, tables);
  };
  return kind;
}

}  // namespace cairn::member

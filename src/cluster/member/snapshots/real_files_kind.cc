#include <memory>
#include <string>

#include "src/cluster/member/snapshots/file_sets.h"
#include "src/convert/converter.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::member {

FilesKind RealFilesKind(int descriptors, size_t block_cache_bytes, size_t index_bytes) {
  using OpenedFiles = Result<std::unique_ptr<mvcc::SortedFiles>>;
  // All copies of this kind, and so all stores, share the caches and the descriptors.
  const mvcc::tables::Options tables{
      .table_cache = mvcc::tables::NewTableCache(block_cache_bytes, descriptors, index_bytes)};
  FilesKind kind;
  kind.open = [tables](env::FileSystem& files, const std::string& set) -> OpenedFiles {
    const Result<bool> is_old = convert::IsRocksDb(files, set);
    if (!is_old.ok()) return is_old.status();
    if (Status s = *is_old ? convert::ConvertOldSet(set) : OkStatus(); !s.ok()) return s;
    return mvcc::tables::Open(files, set, tables);
  };
  kind.open_to_read = [tables](env::FileSystem& files, const std::string& set) -> OpenedFiles {
    const Result<bool> is_old = convert::IsRocksDb(files, set);
    if (!is_old.ok()) return is_old.status();
    return *is_old ? convert::OpenOldSet(set) : mvcc::tables::OpenToRead(files, set, tables);
  };
  return kind;
}

}  // namespace cairn::member

#include <algorithm>
#include <string>

#include "src/cluster/member/snapshots/file_sets.h"
#include "src/store/mvcc/rocksdb/rocksdb_files.h"

namespace cairn::member {

FilesKind RocksDbFilesKind(int max_open_files, size_t block_cache_bytes) {
  FilesKind kind;
  kind.subfolder = mvcc::kRocksDbSubfolder;
  mvcc::RocksDbOptions options;
  const int descriptors = max_open_files > 0 ? max_open_files : options.max_open_files;
  options.max_open_files = std::min(options.max_open_files, descriptors);
  if (block_cache_bytes > 0) options.block_cache_bytes = block_cache_bytes;
  // All copies of this kind, and so all stores, share the cache and the descriptors.
  kind.open = [shared = mvcc::Shared(options, descriptors)](env::FileSystem&,
                                                            const std::string& folder) {
    return mvcc::OpenRocksDbFiles(folder, shared);
  };
  // These files are read once, while the files in use are open too.
  options.max_open_files = std::min(options.max_open_files, 64);
  options.block_cache_bytes = std::min(options.block_cache_bytes, size_t{8} << 20);
  kind.open_to_read = [options](env::FileSystem&, const std::string& folder) {
    return mvcc::OpenRocksDbFilesToRead(folder, options);
  };
  return kind;
}

}  // namespace cairn::member

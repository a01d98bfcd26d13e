#include <algorithm>
#include <atomic>
#include <memory>
#include <string>

#include "src/cluster/member/snapshots/file_sets.h"
#include "src/store/mvcc/rocksdb/rocksdb_files.h"
#include "src/store/mvcc/tables/conversion.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::member {
namespace {

using OpenedFiles = Result<std::unique_ptr<mvcc::SortedFiles>>;

// Without its manifest or RocksDB's CURRENT a set is damaged, which only its own kind notices. A
// set of RocksDB may have the draft of its conversion beside it.
Result<bool> IsRocksDb(env::FileSystem& files, const std::string& set, bool if_new) {
  if (mvcc::tables::IsIn(files, set)) return false;
  const auto names = files.List(mvcc::DataFolder(set));
  if (names.status().code() == StatusCode::kNotFound) return if_new;
  if (!names.ok()) return names.status();
  const auto has = [&](std::string_view end) {
    return std::ranges::any_of(*names,
                               [&](const std::string& name) { return name.ends_with(end); });
  };
  return has("CURRENT") || has(".sst") || (if_new && !has(".table"));
}

}  // namespace

FilesKind RealFilesKind(int descriptors, size_t block_cache_bytes) {
  const mvcc::tables::Options tables{.commons =
                                         mvcc::tables::NewCommons(block_cache_bytes, descriptors)};
  descriptors /= 2;  // for RocksDB, whose files are open beside the tables for a while
  mvcc::RocksDbOptions old{.block_cache_bytes = block_cache_bytes};
  old.max_open_files = std::min(old.max_open_files, descriptors);
  const auto upgraded = std::make_shared<std::atomic<bool>>(false);

  FilesKind kind;
  kind.upgrade = [upgraded] { *upgraded = true; };
  // All copies of this kind, and so all stores, share the cache and the descriptors.
  kind.open = [tables, upgraded, shared = mvcc::Shared(old, descriptors)](
                  env::FileSystem& files, const std::string& set) -> OpenedFiles {
    const Result<bool> is_old = IsRocksDb(files, set, /*if_new=*/!*upgraded);
    if (!is_old.ok()) return is_old.status();
    if (!*is_old) return mvcc::tables::Open(files, set, tables);
    OpenedFiles opened = mvcc::OpenRocksDbFiles(set, shared);
    if (!opened.ok()) return opened;
    return mvcc::tables::Converting(*std::move(opened), files, set, tables,
                                    [upgraded] { return upgraded->load(); });
  };
  // These files are read once, while the files in use are open too.
  old.max_open_files = std::min(old.max_open_files, 64);
  old.block_cache_bytes = std::min(old.block_cache_bytes, size_t{8} << 20);
  kind.open_to_read = [tables, old](env::FileSystem& files, const std::string& set) -> OpenedFiles {
    const Result<bool> is_old = IsRocksDb(files, set, /*if_new=*/false);
    if (!is_old.ok()) return is_old.status();
    return *is_old ? mvcc::OpenRocksDbFilesToRead(set, old)
                   : mvcc::tables::OpenToRead(files, set, tables);
  };
  return kind;
}

}  // namespace cairn::member

// Sets of sorted files: how they are stored on the disk, and the work on sets that members send to
// each other. These functions take long, so they run on workers.
#pragma once

#include <atomic>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/env/file.h"
#include "src/raft/types.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::member {

// How sets of sorted files are stored on the disk.
struct FilesKind {
  using Open = std::function<Result<std::unique_ptr<mvcc::SortedFiles>>(env::FileSystem& files,
                                                                        const std::string& folder)>;
  Open open;
  // Changes none of the files, so others may read them at the same time.
  Open open_to_read;
};

// The files of a real member: tables. `open` first has cairn-convert convert a set of RocksDB, which
// takes long. All sets share the descriptors and the cache.
FilesKind RealFilesKind(int descriptors = 512, size_t block_cache_bytes = 32 << 20,
                        size_t index_bytes = 64 << 20);
// For the simulator and tests: always tables, in files of about this size.
FilesKind SimFilesKind(uint64_t file_bytes = 1 << 20);

// Opens a set as a member would, reads all of it, and checks that it is the state after this entry.
// DataLoss if not. Cancelled soon after `stop` became true.
Status VerifySet(env::FileSystem& system, const FilesKind& kind, const std::string& folder,
                 raft::EntryId last, const std::atomic<bool>& stop);

// Reads all parts except those in `before`. DataLoss if one is damaged. Cancelled soon after `stop`
// became true.
Status VerifyParts(mvcc::SortedFiles& files, const std::vector<mvcc::SortedFiles::Part>& before,
                   const std::atomic<bool>& stop);

// Makes an increment in `folder`: the changes after the revision `since` in the set `whole`, whose
// files do not change. False: an increment would not be worth it. Then, and after an error, nothing
// is left in `folder`. Cancelled soon after `stop` became true.
Result<bool> MakeIncrementSet(env::FileSystem& system, const FilesKind& kind,
                              const std::string& whole, const std::string& folder, int64_t since,
                              const std::atomic<bool>& stop);

// Adds the increment to `set`, which is then the state after this entry, and removes the increment.
// Reads again what it has written; the rest of the set is not checked. DataLoss if something is
// damaged, Cancelled soon after `stop` became true. After any error `set` is of no use.
Status AddIncrementSet(env::FileSystem& system, const FilesKind& kind, const std::string& increment,
                       const std::string& set, raft::EntryId last, const std::atomic<bool>& stop);

// Removes these sets, or what there is of them. After an error something may be left of any.
Status RemoveSets(env::FileSystem& system, const std::vector<std::string>& folders);

}  // namespace cairn::member

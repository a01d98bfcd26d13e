// UnwaitingReads: the system's own file system for RocksDB, with one addition: a thread may ask not
// to wait for the disk. Then only what the page cache holds is read. RocksDB itself can be asked
// only for what its block cache holds, which is the smaller part of what is in memory.
#pragma once

#include <rocksdb/file_system.h>

#include <climits>
#include <memory>

namespace cairn::mvcc {

// While it exists, reads of its thread fail instead of waiting. No file is opened for reading
// either, because RocksDB would then continue without the filters that it could not read. Each
// thread may have only one at a time.
class NeverWait {
 public:
  NeverWait();
  ~NeverWait();
  NeverWait(const NeverWait&) = delete;
  NeverWait& operator=(const NeverWait&) = delete;
  // True when a read has failed for this reason. RocksDB's answers since then mean nothing.
  bool failed() const;
};

// Respects NeverWait in the files that it opens for random reads. At most `descriptors` of them
// stay open. The others are opened for each read, so they must keep their names.
std::shared_ptr<rocksdb::FileSystem> NewUnwaitingFileSystem(int descriptors = INT_MAX);

}  // namespace cairn::mvcc

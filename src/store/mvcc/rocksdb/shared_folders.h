// RocksDB keeps its folder open once for each family, and a few times more. One descriptor is
// enough.
#pragma once

#include <rocksdb/file_system.h>

#include <memory>
#include <string>

namespace cairn::mvcc {

// `files`, except that `db_folder` is opened only once, and stays open as long as the result lives.
std::shared_ptr<rocksdb::FileSystem> ShareFolder(const std::shared_ptr<rocksdb::FileSystem>& files,
                                                 std::string db_folder);

}  // namespace cairn::mvcc

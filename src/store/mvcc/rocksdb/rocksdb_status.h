// Converts RocksDB's strings and errors to the store's. Internal to the files on RocksDB.
#pragma once

#include <rocksdb/slice.h>
#include <rocksdb/status.h>

#include <string_view>

#include "src/base/status.h"

namespace cairn::mvcc {

inline rocksdb::Slice ToSlice(std::string_view v) { return {v.data(), v.size()}; }
inline std::string_view ToView(const rocksdb::Slice& v) { return {v.data(), v.size()}; }

// DataLoss for damage, ResourceExhausted when disk space, memory or descriptors run out,
// Unavailable when another process has the database open, Internal for a disk that fails.
Status ToStatus(const rocksdb::Status& s);

}  // namespace cairn::mvcc

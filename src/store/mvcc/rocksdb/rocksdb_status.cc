#include "src/store/mvcc/rocksdb/rocksdb_status.h"

#include <cerrno>
#include <cstring>
#include <string>

namespace cairn::mvcc {

Status ToStatus(const rocksdb::Status& s) {
  if (s.ok()) return OkStatus();
  const std::string message = "store: RocksDB: " + s.ToString();
  if (s.IsNoSpace()) return {StatusCode::kResourceExhausted, message};
  // A file that is missing was lost.
  if (s.IsCorruption() || s.subcode() == rocksdb::Status::kPathNotFound) {
    return {StatusCode::kDataLoss, message};
  }
  const auto says = [&message](const char* what) {
    return message.find(what) != std::string::npos;
  };
  // The words before the path are part of the search, because a path may contain any word.
  if (s.IsIOError() &&
      (says("IO error: While lock file: ") || says("IO error: lock hold by current process, "))) {
    return {StatusCode::kUnavailable, message};
  }
  // RocksDB reports the system's error as text only. Data that the disk cannot read is damaged, and
  // is repaired from elsewhere. A disk that cannot write is failing.
  const bool reads = says("While pread") || says("While reading") || says("Req failed");
  if (s.IsIOError() && reads && says(std::strerror(EIO))) {
    return {StatusCode::kDataLoss, message};
  }
  for (const int passes : {EMFILE, ENFILE, ENOMEM, ENOBUFS, EAGAIN}) {
    if (s.IsIOError() && says(std::strerror(passes))) {
      return {StatusCode::kResourceExhausted, message};
    }
  }
  return {StatusCode::kInternal, message};
}

}  // namespace cairn::mvcc

// What large, sparse files need beyond file.h. The errors are those of file.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "src/base/status.h"
#include "src/env/file.h"

namespace cairn::env {

// Of the offsets, lengths and addresses of direct I/O.
inline constexpr size_t kDirectAlignment = 4096;

// Any number of threads may read it at once.
class BulkFile : public File {
 public:
  // Fills `into` if the page cache has all of it. It does not wait for the disk, so a loop may call
  // it. False says nothing about the file: use ReadAt.
  virtual bool ReadCached(uint64_t offset, std::span<char> into) = 0;
  // Begins to write the range to the disk, so that a later Sync causes no burst. It promises nothing.
  virtual void StartWriteback(uint64_t /*offset*/, uint64_t /*bytes*/) {}
  // Frees the range, which then reads as zeros. The size stays. It is durable after Sync.
  // Unimplemented: this file system has no holes.
  virtual Status Punch(uint64_t offset, uint64_t bytes) = 0;
};

enum class Caching {
  kCached,
  // Past the page cache, if the file system allows it and all is aligned. Sync is still needed.
  kDirect,
};

struct Mount {
  std::string point;    // absolute, without links
  uint64_t device = 0;  // the same for all paths of one file system
};

class BulkFiles {
 public:
  // The real and the simulated FileSystem are also BulkFiles. Any other throws std::bad_cast.
  static BulkFiles& Of(FileSystem& files) { return dynamic_cast<BulkFiles&>(files); }

  virtual ~BulkFiles() = default;
  virtual Result<std::unique_ptr<BulkFile>> OpenBulk(const std::string& path, OpenMode mode,
                                                     Caching caching) = 0;
  // Gives a file a second name. Unimplemented: this file system has no hard links.
  virtual Status Link(const std::string& from, const std::string& to) = 0;
  // The file system that has `path`, or would have it if it were created.
  virtual Result<Mount> MountOf(const std::string& path) = 0;
};

}  // namespace cairn::env

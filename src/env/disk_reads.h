// Reads that decide whether a disk is damaged. Such a verdict must rest neither on one failed read
// nor on the page cache. The errors are those of file.h.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

#include "src/base/status.h"
#include "src/env/bulk_file.h"
#include "src/env/file.h"
#include "src/env/forwarding_file_system.h"

namespace cairn::env {

// Like File::ReadAt, but repeats the read a few times after an input/output error.
Result<size_t> ReadRepeatedly(File& file, uint64_t offset, std::span<char> into);

// Writes a small file in `folder`, reads it from the disk and removes it. Internal: the disk fails
// as a whole, so a failed read says nothing about the file that it was for.
Status ProbeDisk(FileSystem& files, const std::string& folder);

// A file that can tell whether all its reads so far have passed the page cache by.
class DirectReads {
 public:
  // False if in doubt. Ask after reading, because a file may fall back to the cache at any read.
  static bool Proven(const File& file) {
    const auto* const reads = dynamic_cast<const DirectReads*>(&file);
    return reads != nullptr && reads->WereDirect();
  }

  virtual ~DirectReads() = default;
  virtual bool WereDirect() const = 0;
};

// Passes all calls on. But a file that Open opens to be read comes from the disk and not from the
// page cache, where the file system allows that. Its reads need no alignment.
class UncachedFiles final : public ForwardingFileSystem, public BulkFiles {
 public:
  // `files` outlives it. Small reads are served from pieces of `ahead_bytes`, so a file may not
  // show what was written after it was opened.
  explicit UncachedFiles(FileSystem& files, size_t ahead_bytes = 0)
      : ForwardingFileSystem(files), ahead_bytes_(ahead_bytes) {}

  Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) override;

  Result<std::unique_ptr<BulkFile>> OpenBulk(const std::string& path, OpenMode mode,
                                             Caching caching) override {
    return Of(inner()).OpenBulk(path, mode, caching);
  }
  Status Link(const std::string& from, const std::string& to) override {
    return Of(inner()).Link(from, to);
  }
  Result<Mount> MountOf(const std::string& path) override { return Of(inner()).MountOf(path); }

 private:
  const size_t ahead_bytes_;
};

}  // namespace cairn::env

// What changes the file of a copy, and in which order it becomes durable. All calls wait for the
// disk, so they belong on a worker.
#pragma once

#include <cstdint>
#include <memory>
#include <span>

#include "src/base/bytes.h"
#include "src/objects/disk/folder.h"

namespace cairn::objects {

// Use it on one thread at a time.
class CopyFile {
 public:
  struct Run {
    uint32_t first = 0;
    SharedBytes blocks;
  };

  CopyFile(const DiskFolder& folder, CopyId copy) : folder_(folder), copy_(copy) {}

  // For a chain. What is appended is durable.
  Status Create();
  Status Append(std::span<const Run> runs);

  // For a repair. Nothing is durable before Publish. `replace`: a copy that is there is damaged.
  Status CreatePart(bool replace);
  Status Write(std::span<const Run> runs);
  Status Publish();
  bool has_part() const { return has_part_; }
  void RemovePart();

  Status Punch(std::span<const BlockRange> dead);
  Status Delete();

  void Close() { file_.reset(); }

  // Then nobody knows what reached the disk.
  bool sync_failed() const { return sync_failed_; }

 private:
  Status Open(const std::string& path, env::OpenMode mode);
  Status NoteSync(Status synced);

  const DiskFolder& folder_;
  const CopyId copy_;
  std::unique_ptr<env::BulkFile> file_;
  bool has_part_ = false;
  bool sync_failed_ = false;
};

}  // namespace cairn::objects

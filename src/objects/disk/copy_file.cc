#include "src/objects/disk/copy_file.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/mutation.h"
#include "src/objects/disk/fragment_blocks.h"

namespace cairn::objects {

Status CopyFile::Open(const std::string& path, env::OpenMode mode) {
  auto file = folder_.bulk().OpenBulk(path, mode, env::Caching::kDirect);
  if (!file.ok()) return file.status();
  file_ = std::move(*file);
  return OkStatus();
}

Status CopyFile::NoteSync(Status synced) {
  if (!synced.ok()) sync_failed_ = true;
  return synced;
}

Status CopyFile::Create() {
  if (Status s = Open(folder_.PathOf(copy_), env::OpenMode::kCreateNew); !s.ok()) return s;
  if (MUTATION("objects-folder-not-synced")) return OkStatus();
  return NoteSync(folder_.SyncNames());
}

Status CopyFile::Append(std::span<const Run> runs) {
  if (runs.empty()) return OkStatus();
  if (Status s = Write(runs); !s.ok()) return s;
  if (MUTATION("objects-append-not-synced")) return OkStatus();
  return NoteSync(file_->Sync());
}

Status CopyFile::CreatePart(bool replace) {
  if (!replace && folder_.files().Exists(folder_.PathOf(copy_))) {
    return {StatusCode::kAlreadyExists, folder_.PathOf(copy_) + " exists"};
  }
  RemovePart();  // an earlier attempt may have failed to
  if (Status s = Open(folder_.PartPathOf(copy_), env::OpenMode::kCreateNew); !s.ok()) return s;
  has_part_ = true;
  return OkStatus();
}

Status CopyFile::Write(std::span<const Run> runs) {
  for (const Run& run : runs) {
    if (VerifyStoredBlocks(copy_, run.first, run.blocks.view())) continue;
    return {StatusCode::kDataLoss, "a block for " + folder_.PathOf(copy_) + " arrived damaged"};
  }
  std::vector<std::string_view> pieces;
  for (size_t next = 0; next < runs.size(); pieces.clear()) {
    const uint64_t begin = uint64_t{runs[next].first} * kBlockBytes;
    uint64_t end = begin;
    for (; next < runs.size() && uint64_t{runs[next].first} * kBlockBytes == end; ++next) {
      pieces.push_back(runs[next].blocks.view());
      end += pieces.back().size();
    }
    if (Status s = file_->WriteAt(begin, pieces); !s.ok()) return s;
  }
  return OkStatus();
}

Status CopyFile::Publish() {
  if (!MUTATION("objects-repair-not-synced")) {
    if (Status s = file_->Sync(); !s.ok()) return s;
  }
  const std::string path = folder_.PathOf(copy_);
  if (Status s = folder_.files().Rename(folder_.PartPathOf(copy_), path); !s.ok()) return s;
  has_part_ = false;
  return NoteSync(folder_.SyncNames());
}

// If this fails, the next start removes it.
void CopyFile::RemovePart() {
  file_.reset();
  has_part_ = false;
  (void)folder_.files().Remove(folder_.PartPathOf(copy_));
}

Status CopyFile::Punch(std::span<const BlockRange> dead) {
  auto file = folder_.OpenCopy(copy_, env::OpenMode::kReadWrite, env::Caching::kDirect);
  if (!file.ok()) return file.status();
  file_ = std::move(*file);
  for (const BlockRange& range : dead) {
    const uint64_t begin = range.begin;
    const uint64_t end = std::min(range.end, kExtentBlocks);
    if (begin >= end) continue;
    Status punched = file_->Punch(begin * kBlockBytes, (end - begin) * kBlockBytes);
    // The space returns when the whole copy is deleted.
    if (punched.code() == StatusCode::kUnimplemented) return OkStatus();
    if (!punched.ok()) return punched;
  }
  return NoteSync(file_->Sync());
}

Status CopyFile::Delete() {
  if (MUTATION("objects-delete-hits-newer-copy")) {
    (void)folder_.files().Remove(folder_.PathOf({copy_.extent, copy_.generation + 1}));
  }
  Status removed = folder_.files().Remove(folder_.PathOf(copy_));
  if (!removed.ok() && removed.code() != StatusCode::kNotFound) return removed;
  // Also if it was gone: the sync of that removal may have failed.
  return folder_.SyncNames();
}

}  // namespace cairn::objects

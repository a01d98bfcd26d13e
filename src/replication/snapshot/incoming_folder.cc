#include "src/replication/snapshot/incoming_folder.h"

#include <algorithm>

namespace cairn::snapshot {
namespace {

// The member itself needs this much of the disk. Without it, the log would fail and the member
// would stop.
uint64_t KeptFree(const env::DiskSpace& disk) {
  return std::min<uint64_t>(disk.total_bytes / 10, 1 << 30);
}

}  // namespace

Result<std::vector<uint64_t>> IncomingFolder::Open(const Manifest& manifest,
                                                   std::string_view encoded) {
  if (Status s = files_.CreateDirectories(directory_); !s.ok()) return s;
  const std::string path = Path(kManifestName);
  bool same = false;
  if (files_.Exists(path)) {
    auto bytes = env::ReadWholeFile(files_, path);
    if (!bytes.ok()) return bytes.status();
    same = *bytes == encoded;
  }
  std::vector<uint64_t> found(manifest.files.size(), 0);
  if (!same) {
    if (Status s = ClearFolder(files_, directory_); !s.ok()) return s;
    if (Status s = CheckRoom(manifest, 0); !s.ok()) return s;
    if (Status s = env::ReplaceFile(files_, path, encoded); !s.ok()) return s;
    return found;
  }
  uint64_t there = 0;
  for (size_t i = 0; i < manifest.files.size(); ++i) {
    const FileInfo& info = manifest.files[i];
    const auto size = SizeOf(info.name);
    if (!size.ok()) return size.status();
    // A file that is too long does not come from this fetch.
    found[i] = *size > info.bytes ? 0 : *size;
    there += found[i];
  }
  if (Status s = CheckRoom(manifest, there); !s.ok()) return s;
  return found;
}

Result<uint64_t> IncomingFolder::SizeOf(const std::string& name) const {
  if (!files_.Exists(Path(name))) return uint64_t{0};
  auto file = files_.Open(Path(name), env::OpenMode::kRead);
  if (!file.ok()) return file.status();
  return (*file)->Size();
}

Status IncomingFolder::Write(const FileInfo& info, uint64_t offset, std::string_view bytes) {
  if (Status s = Use(info); !s.ok()) return s;
  if (offset == 0) {
    if (Status s = file_->Truncate(0); !s.ok()) return s;
  }
  if (Status s = file_->WriteAt(offset, bytes); !s.ok()) return s;
  // Syncing all files at the end would take long.
  return offset + bytes.size() == info.bytes ? file_->Sync() : OkStatus();
}

Status IncomingFolder::Complete(const Manifest& manifest, const std::vector<bool>& synced) {
  for (size_t i = 0; i < manifest.files.size(); ++i) {
    if (synced[i]) continue;
    if (Status s = Use(manifest.files[i]); !s.ok()) return s;
    if (Status s = file_->Sync(); !s.ok()) return s;
  }
  file_.reset();
  if (Status s = files_.SyncDirectory(directory_); !s.ok()) return s;
  // Makes the folder's own name durable.
  return files_.SyncDirectory(env::ParentOf(directory_));
}

Status IncomingFolder::CheckRoom(const Manifest& manifest, uint64_t there) const {
  const auto disk = files_.Space(directory_);
  if (!disk.ok()) return disk.status();
  // An increment needs its space twice, because it is copied when it is added to the rest.
  const uint64_t total = manifest.TotalBytes();
  const uint64_t needed = total - there + (manifest.since > 0 ? total : 0);
  if (needed == 0 || disk->free_bytes >= needed + KeptFree(*disk)) return OkStatus();
  return {StatusCode::kResourceExhausted,
          "no room for a snapshot: it takes " + std::to_string(needed) + " bytes, but of the " +
              std::to_string(disk->free_bytes) + " that are free on the disk " +
              std::to_string(KeptFree(*disk)) + " are kept for the member itself"};
}

Status IncomingFolder::Use(const FileInfo& info) {
  if (file_ != nullptr && name_ == info.name) return OkStatus();
  file_.reset();
  auto opened = files_.Open(Path(info.name), env::OpenMode::kCreate);
  if (!opened.ok()) return opened.status();
  file_ = std::move(*opened);
  name_ = info.name;
  return OkStatus();
}

Status ClearFolder(env::FileSystem& files, const std::string& directory) {
  auto names = files.List(directory);
  if (names.status().code() == StatusCode::kNotFound) return OkStatus();
  if (!names.ok()) return names.status();
  for (const std::string& name : *names) {
    if (Status s = files.Remove(directory + "/" + name); !s.ok()) return s;
  }
  return names->empty() ? OkStatus() : files.SyncDirectory(directory);
}

}  // namespace cairn::snapshot

#include "src/env/file.h"

#include <algorithm>

#include "src/env/disk_reads.h"

namespace cairn::env {
namespace {

constexpr uint64_t kSectorBytes = 512;
// The unit in which the system reads and writes, on common file systems
// (docs/internals/snapshots.md#damage).
constexpr uint64_t kBlockBytes = 4096;

Result<std::string> ReadWhole(FileSystem& files, const std::string& path, bool around) {
  auto file = files.Open(path, OpenMode::kRead);
  if (!file.ok()) return file.status();
  auto size = (*file)->Size();
  if (!size.ok()) return size.status();
  std::string contents(*size, '\0');
  auto got = around ? ReadAround(**file, 0, contents) : ReadRepeatedly(**file, 0, contents);
  if (!got.ok()) return got.status();
  contents.resize(*got);
  return contents;
}

}  // namespace

std::string ParentOf(const std::string& path) {
  const size_t last = path.find_last_not_of('/');
  const size_t slash = last == std::string::npos ? std::string::npos : path.rfind('/', last);
  if (slash == std::string::npos) return last == std::string::npos ? "/" : ".";
  const size_t end = path.find_last_not_of('/', slash);
  return end == std::string::npos ? "/" : path.substr(0, end + 1);
}

std::string NormalPath(const std::string& path) {
  std::string normal = path.starts_with('/') ? "/" : "";
  for (size_t at = 0; at < path.size();) {
    const size_t end = std::min(path.find('/', at), path.size());
    const std::string_view name = std::string_view(path).substr(at, end - at);
    at = end + 1;
    if (name.empty() || name == ".") continue;
    if (!normal.empty() && normal.back() != '/') normal += '/';
    normal += name;
  }
  return normal.empty() && !path.empty() ? "." : normal;
}

Result<std::string> ReadUpTo(File& file, uint64_t offset, size_t size) {
  std::string bytes(size, '\0');
  const Result<size_t> read = file.ReadAt(offset, bytes);
  if (!read.ok()) return read.status();
  bytes.resize(*read);
  return bytes;
}

Result<std::string> ReadWholeFile(FileSystem& files, const std::string& path) {
  return ReadWhole(files, path, /*around=*/false);
}

Result<std::string> ReadWholeFileAround(FileSystem& files, const std::string& path) {
  return ReadWhole(files, path, /*around=*/true);
}

Result<size_t> ReadAround(File& file, uint64_t offset, std::span<char> into, size_t* unreadable) {
  auto all = ReadRepeatedly(file, offset, into);
  if (all.ok() || all.status().code() != StatusCode::kInternal) return all;
  size_t done = 0;
  while (done < into.size()) {
    const uint64_t sector_end = ((offset + done) / kSectorBytes + 1) * kSectorBytes;
    const auto sector =
        into.subspan(done, std::min<uint64_t>(into.size() - done, sector_end - offset - done));
    auto got = ReadRepeatedly(file, offset + done, sector);
    if (!got.ok()) {
      if (got.status().code() != StatusCode::kInternal) return got;
      std::ranges::fill(sector, '\0');
      if (unreadable != nullptr) ++*unreadable;
    } else if (*got < sector.size()) {
      return done + *got;
    }
    done += sector.size();
  }
  return done;
}

Status WriteOver(File& file, uint64_t offset, std::string_view bytes, uint64_t limit) {
  const Status part = file.WriteAt(offset, bytes);
  if (part.code() != StatusCode::kInternal) return part;
  auto size = file.Size();
  if (!size.ok()) return size.status();
  const uint64_t begin = offset / kBlockBytes * kBlockBytes;
  const uint64_t blocks = (offset + bytes.size() + kBlockBytes - 1) / kBlockBytes;
  const uint64_t end = std::min(blocks * kBlockBytes, *size);
  if (end > limit) return {StatusCode::kDataLoss, part.message()};
  if (end < offset + bytes.size()) return part;
  std::string whole(end - begin, '\0');
  if (auto got = ReadAround(file, begin, whole); !got.ok()) return got.status();
  whole.replace(offset - begin, bytes.size(), bytes);
  return file.WriteAt(begin, whole);
}

Status ReplaceFile(FileSystem& files, const std::string& path, std::string_view contents) {
  const std::string beside = path + ".new";
  {
    auto file = files.Open(beside, OpenMode::kCreate);
    if (!file.ok()) return file.status();
    if (Status s = (*file)->Truncate(0); !s.ok()) return s;
    if (Status s = (*file)->WriteAt(0, contents); !s.ok()) return s;
    if (Status s = (*file)->Sync(); !s.ok()) return s;
  }
  if (Status s = files.Rename(beside, path); !s.ok()) return s;
  return files.SyncDirectory(ParentOf(path));
}

Status SyncFoldersAbove(FileSystem& files, const std::string& path) {
  for (size_t end = path.size(); end != std::string::npos && end > 0;) {
    end = path.rfind('/', end - 1);
    const std::string parent =
        end == std::string::npos ? "." : path.substr(0, std::max<size_t>(end, 1));
    const Status s = files.SyncDirectory(parent);
    // We did not create folders that we may not open, so they need no sync.
    if (!s.ok() && s.code() != StatusCode::kPermissionDenied) return s;
  }
  return OkStatus();
}

Status RemoveTree(FileSystem& files, const std::string& path) {
  const Status removed = files.Remove(path);
  if (removed.ok() || removed.code() == StatusCode::kNotFound) return OkStatus();
  auto names = files.List(path);
  if (!names.ok()) return removed;  // not a folder, so Remove failed for another reason
  for (const std::string& name : *names) {
    if (Status s = RemoveTree(files, path + "/" + name); !s.ok()) return s;
  }
  return files.Remove(path);
}

}  // namespace cairn::env

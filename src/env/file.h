// Files: all access to the disk goes through here. Calls block (pread, pwrite, fdatasync), so code
// that must not block runs them on a Worker. Written data is durable only after Sync. A created,
// renamed or removed name is durable only after SyncDirectory of its folder.
//
// Errors:
//
//   NotFound, AlreadyExists, PermissionDenied
//   ResourceExhausted  disk full, or out of descriptors or memory, which is temporary
//   Unavailable        locked by another process
//   Internal           input/output error, with the system's message
//
// After a failed Sync, nobody knows what reached the disk. The caller must stop and never retry.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"

namespace cairn::env {

// An open file with positioned I/O only. Do not use it from two threads at once. One exception:
// Sync may run on a Worker while the owner reads, but not while it writes.
class File {
 public:
  virtual ~File() = default;  // closes the file without a sync
  // Reads up to into.size() bytes. Returns fewer only at the end of the file.
  virtual Result<size_t> ReadAt(uint64_t offset, std::span<char> into) = 0;
  // Writes all pieces one after another, starting at `offset`. Extends the file if needed.
  virtual Status WriteAt(uint64_t offset, std::span<const std::string_view> pieces) = 0;
  // Makes all earlier writes and the file's size durable.
  virtual Status Sync() = 0;
  // Reserves space for [0, size) and makes the file at least `size` long. New bytes read as 0.
  virtual Status Allocate(uint64_t size) = 0;
  virtual Status Truncate(uint64_t size) = 0;
  virtual Result<uint64_t> Size() = 0;

  Status WriteAt(uint64_t offset, std::string_view piece) {
    return WriteAt(offset, std::span<const std::string_view>(&piece, 1));
  }
};

// Held as long as the object lives. Neither another process nor this one can lock the same path
// meanwhile.
class FileLock {
 public:
  virtual ~FileLock() = default;
};

enum class OpenMode {
  kRead,       // must exist
  kReadWrite,  // must exist
  kCreate,     // created if missing
  kCreateNew,  // must not exist
};

struct DiskSpace {
  uint64_t free_bytes = 0;
  uint64_t total_bytes = 0;
};

class FileSystem {
 public:
  virtual ~FileSystem() = default;
  virtual Result<std::unique_ptr<File>> Open(const std::string& path, OpenMode mode) = 0;
  virtual Status CreateDirectories(const std::string& path) = 0;
  // The sorted names (not paths) in the folder.
  virtual Result<std::vector<std::string>> List(const std::string& path) = 0;
  virtual bool Exists(const std::string& path) = 0;
  virtual Status Rename(const std::string& from, const std::string& to) = 0;
  virtual Status Remove(const std::string& path) = 0;
  virtual Status SyncDirectory(const std::string& path) = 0;
  virtual Result<std::unique_ptr<FileLock>> Lock(const std::string& path) = 0;
  virtual Result<DiskSpace> Space(const std::string& path) = 0;
};

// The folder that contains a path: "/" for "/a", "." for "a".
std::string ParentOf(const std::string& path);
// The same path in a normal form: without "//", "/./" or a trailing "/". ".." and links are left
// for the system to resolve.
std::string NormalPath(const std::string& path);

// Returns fewer than `size` bytes only at the end of the file.
Result<std::string> ReadUpTo(File& file, uint64_t offset, size_t size);
// Reads a complete small file.
Result<std::string> ReadWholeFile(FileSystem& files, const std::string& path);
// The same with ReadAround, for a file that stores its contents twice.
Result<std::string> ReadWholeFileAround(FileSystem& files, const std::string& path);
// Replaces `path` atomically: writes a new file next to it, syncs, renames, and syncs the folder.
// After a crash the file is completely old or completely new.
Status ReplaceFile(FileSystem& files, const std::string& path, std::string_view contents);

// Like File::ReadAt, but sectors (512 bytes) that the disk cannot read are returned as zeros and
// counted. Returns an error only if the cause is not the disk.
Result<size_t> ReadAround(File& file, uint64_t offset, std::span<char> into,
                          size_t* unreadable = nullptr);
// Overwrites bytes of an existing file. To write part of a block, the system first reads the rest,
// which fails on a bad block. In that case this writes whole blocks, with zeros for the lost bytes.
// DataLoss: the whole blocks would extend past `limit`, where somebody else writes.
Status WriteOver(File& file, uint64_t offset, std::string_view bytes, uint64_t limit = UINT64_MAX);

// Makes the names of all folders above `path` durable. If a crash loses the name of a folder, its
// contents are lost too.
Status SyncFoldersAbove(FileSystem& files, const std::string& path);

// Removes a file, or a folder with everything in it. Ok if it does not exist. The removal is
// durable only after a sync of the folder above; a crash may leave part of it.
Status RemoveTree(FileSystem& files, const std::string& path);

}  // namespace cairn::env

// The records of a file system that mounts cache, and their encoding. Modes and error numbers are
// Linux's.
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/types.h"

namespace cairn::mount {

// One life of a mount. Numbers rise from 1, and are never reused.
struct SessionId : StrongInt<SessionId> {
  using StrongInt::StrongInt;
};

// An inode's number: its creator's session, and that session's counter. It is never reused.
struct Ino : StrongInt<Ino> {
  using StrongInt::StrongInt;
};

inline constexpr int kInoCounterBits = 36;
inline constexpr Ino kRootIno{1};

// `counter` begins at 1, and must rise with each Make in the session's journal. It may skip.
constexpr Ino MakeIno(SessionId session, uint64_t counter) {
  return Ino(session.value << kInoCounterBits | counter);
}
constexpr SessionId CreatorOf(Ino ino) { return SessionId(ino.value >> kInoCounterBits); }

inline constexpr size_t kMaxNameBytes = 255;  // also of an xattr
inline constexpr size_t kMaxTargetBytes = 4095;
inline constexpr size_t kMaxMountPathBytes = 1024;  // so that it fits into a greeting
inline constexpr size_t kMaxXattrBytes = 64 << 10;  // all names and values of an inode
inline constexpr size_t kMaxFileLocks = 4096;       // of an inode
inline constexpr uint32_t kMaxLinks = 65000;        // of a file; directories have no limit
inline constexpr uint32_t kMaxWriteBytes = 1 << 20;
inline constexpr uint64_t kMaxFileBytes = INT64_MAX;

// The user and the group into which `root_squash` turns root.
inline constexpr uint32_t kNobodyId = 65534;

// Nanoseconds since 1970. A mount clamps times that do not fit.
using Timestamp = int64_t;

// The bits S_IFMT of a mode, shifted right by 12. These are also the values of `d_type`.
enum class FileType : uint8_t {
  kFifo = 1,
  kCharDevice = 2,
  kDirectory = 4,
  kBlockDevice = 6,
  kRegular = 8,
  kSymlink = 10,
  kSocket = 12,
};

constexpr FileType TypeOf(uint32_t mode) { return static_cast<FileType>(mode >> 12 & 15); }
constexpr uint32_t ModeOf(FileType type, uint32_t permissions) {
  return static_cast<uint32_t>(type) << 12 | (permissions & 07777);
}

struct Inode {
  uint32_t mode = 0;  // as st_mode
  uint32_t uid = 0;
  uint32_t gid = 0;
  uint32_t links = 0;        // as st_nlink; 0: it has no name
  uint32_t device = 0;       // as FUSE's 32 bits of st_rdev
  uint32_t xattr_bytes = 0;  // 0: it has no xattrs, so nobody needs to fetch them
  uint64_t size = 0;         // of a directory: the number of its entries
  uint64_t stored = 0;       // its bytes outside holes; Apply only keeps an upper bound
  Timestamp atime = 0;
  Timestamp mtime = 0;
  Timestamp ctime = 0;
  Ino parent{};          // of a directory; the root is its own
  std::string target{};  // of a symlink
  Ino subtree{};         // the top of its subtree, which it never leaves; 0: none

  FileType type() const { return TypeOf(mode); }
  bool is_directory() const { return type() == FileType::kDirectory; }
  friend bool operator==(const Inode&, const Inode&) = default;
};

// The value of a name in a directory. "." and ".." are not entries.
struct Entry {
  Ino ino{};
  FileType type = FileType::kRegular;

  friend bool operator==(const Entry&, const Entry&) = default;
};

using Xattrs = std::map<std::string, std::string, std::less<>>;

// A lock of `fcntl` or `flock`. The two families do not conflict with each other.
struct FileLock {
  SessionId session{};
  uint64_t owner = 0;  // the kernel's; with `session`, it names the holder
  uint32_t pid = 0;    // only for F_GETLK
  bool flock = false;
  bool exclusive = false;
  uint64_t first = 0;  // both bytes belong to the range
  uint64_t last = kMaxFileBytes;

  friend bool operator==(const FileLock&, const FileLock&) = default;
};
using FileLocks = std::vector<FileLock>;

// Each inode has two locks for the caches of mounts.
enum class LockPart : uint8_t {
  kContent = 0,    // attributes, xattrs, and bytes or entries
  kFileLocks = 1,  // its FileLocks
};

// Each mode allows all that the lower ones do. A pin conflicts with nothing, and only keeps an inode
// without a name from being deleted.
enum class LockMode : uint8_t { kNone = 0, kPin = 1, kShared = 2, kExclusive = 3 };

struct LockId {
  Ino ino{};
  LockPart part = LockPart::kContent;

  friend auto operator<=>(const LockId&, const LockId&) = default;
  template <class H>
  friend H AbslHashValue(H h, const LockId& id) {
    return H::combine(std::move(h), id.ino.value, id.part);
  }
};

// Make gives its session the new inode's content lock, exclusively, under this number of a grant.
// No message announces that. All other grants have higher numbers.
inline constexpr uint64_t kBirthGrant = 1;

// Not empty, "." or "..", without '/' and NUL, and at most kMaxNameBytes long.
bool IsValidName(std::string_view name);

// "/a/b", or empty for the root. No value: it has a part that is not a valid name.
std::optional<std::string> NormalPath(std::string_view path);

}  // namespace cairn::mount

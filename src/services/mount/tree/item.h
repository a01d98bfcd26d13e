// Item: one whole operation in a mount's journal. A session numbers its items from 1, without gaps.
// Items hold no file data: the bytes of a Write travel beside it.
//
// An item that is `extended` has further fields: see record_fields.h.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <variant>

#include "src/services/mount/tree/records.h"

namespace cairn::mount {
namespace item {

// Makes an inode of any type, and its first name. Below a setgid directory it gets that group, and
// a directory also gets that bit.
struct Make {
  Ino parent{};
  std::string name{};
  Ino ino{};  // see MakeIno
  uint32_t mode = 0;
  uint32_t uid = 0;
  uint32_t gid = 0;
  uint32_t device = 0;
  std::string target{};   // of a symlink
  Xattrs xattrs{};        // the ACLs that it inherits
  bool nameless = false;  // O_TMPFILE

  bool extended() const { return nameless || !xattrs.empty(); }
  friend bool operator==(const Make&, const Make&) = default;
};

struct Link {
  Ino parent{};
  std::string name{};
  Ino ino{};

  friend bool operator==(const Link&, const Link&) = default;
};

// The same for an inode that was made without a name.
struct FirstLink : Link {
  static bool extended() { return true; }
};

struct Unlink {
  Ino parent{};
  std::string name{};
  bool directory = false;  // rmdir

  friend bool operator==(const Unlink&, const Unlink&) = default;
};

// The same for the top of a subtree, by root or by the user who runs the mount. It needs format
// version 7.
struct RemoveSubtree : Unlink {};

struct Rename {
  enum class How : uint8_t { kReplace = 0, kNoReplace = 1, kExchange = 2 };  // as renameat2's flags

  Ino from_parent{};
  std::string from_name{};
  Ino to_parent{};
  std::string to_name{};
  How how = How::kReplace;
  Ino whiteout{};    // not 0: a new device 0:0 gets the old name
  uint32_t uid = 0;  // of that
  uint32_t gid = 0;

  bool extended() const { return whiteout != Ino(); }
  friend bool operator==(const Rename&, const Rename&) = default;
};

// It lands whole or not at all.
struct Write {
  Ino ino{};
  uint64_t offset = 0;
  uint32_t length = 0;  // from 1 to kMaxWriteBytes

  friend bool operator==(const Write&, const Write&) = default;
};

// Makes a hole. The size stays.
struct Punch {
  Ino ino{};
  uint64_t offset = 0;
  uint64_t length = 0;

  friend bool operator==(const Punch&, const Punch&) = default;
};

// It always sets ctime. With a size and without an mtime, mtime becomes the item's time.
struct SetAttributes {
  Ino ino{};
  std::optional<uint32_t> mode{};  // only the bits 07777 count
  std::optional<uint32_t> uid{};
  std::optional<uint32_t> gid{};
  std::optional<uint64_t> size{};
  std::optional<Timestamp> atime{};
  std::optional<Timestamp> mtime{};

  friend bool operator==(const SetAttributes&, const SetAttributes&) = default;
};

struct SetXattr {
  // The first three are setxattr's flags.
  enum class How : uint8_t { kSet = 0, kCreate = 1, kReplace = 2, kRemove = 3 };

  Ino ino{};
  std::string name{};
  std::string value{};
  How how = How::kSet;
  std::optional<uint32_t> mode{};  // which an ACL changes too

  bool extended() const { return mode.has_value(); }
  friend bool operator==(const SetXattr&, const SetXattr&) = default;
};

// Replaces the locks that the holder has in the range, as F_SETLK does. `lock.session` must be the
// journal's.
struct SetFileLock {
  Ino ino{};
  FileLock lock{};
  bool unlock = false;

  friend bool operator==(const SetFileLock&, const SetFileLock&) = default;
};

}  // namespace item

struct Item {
  Timestamp time = 0;  // by the mount's clock
  std::variant<item::Make, item::Link, item::Unlink, item::Rename, item::Write, item::Punch,
               item::SetAttributes, item::SetXattr, item::SetFileLock, item::FirstLink,
               item::RemoveSubtree>
      change{};

  friend bool operator==(const Item&, const Item&) = default;
};

// The number of file bytes that belong to the item. Only a Write has any.
inline uint32_t DataBytes(const Item& item) {
  const auto* write = std::get_if<item::Write>(&item.change);
  return write != nullptr ? write->length : 0;
}

}  // namespace cairn::mount

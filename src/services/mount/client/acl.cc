#include "src/services/mount/client/acl.h"

#include <vector>

#include "src/base/wire.h"

namespace cairn::mount {
namespace {

constexpr size_t kAclHeadBytes = 4, kAclEntryBytes = 8;

struct AclEntry {
  enum Tag : uint16_t {
    kOwner = 1,
    kUser = 2,
    kOwnGroup = 4,
    kGroup = 8,
    kMask = 16,
    kOthers = 32
  };
  Tag tag;
  uint32_t rights;
  uint32_t id;
};

// The kernel sorts them by tag. So the mode's bits are in the first and the last two. Empty: malformed.
std::vector<AclEntry> EntriesOfAcl(std::string_view acl) {
  std::vector<AclEntry> entries;
  WireReader from(acl);
  const bool known = from.U32() == 2;
  while (from.ok() && !from.done()) {
    const uint32_t word = from.U32();
    entries.push_back({static_cast<AclEntry::Tag>(word), word >> 16 & 7, from.U32()});
  }
  if (!known || !from.ok() || entries.size() < 3) entries.clear();
  return entries;
}

}  // namespace

std::optional<uint32_t> ModeOfAcl(std::string_view acl) {
  const std::vector<AclEntry> entries = EntriesOfAcl(acl);
  if (entries.empty()) return std::nullopt;
  return entries.front().rights << 6 | entries[entries.size() - 2].rights << 3 |
         entries.back().rights;
}

bool IsExtendedAcl(std::string_view acl) { return acl.size() > kAclHeadBytes + 3 * kAclEntryBytes; }

std::string AclWithMode(std::string acl, uint32_t mode) {
  if (!IsExtendedAcl(acl)) return acl;
  const auto set = [&](size_t entry, uint32_t rights) {
    acl[entry + 2] = static_cast<char>(rights & 7);
  };
  set(kAclHeadBytes, mode >> 6);
  set(acl.size() - 2 * kAclEntryBytes, mode >> 3);
  set(acl.size() - kAclEntryBytes, mode);
  return acl;
}

void InheritAcl(const Xattrs& of_parent, uint32_t umask, item::Make& make) {
  const auto acl = of_parent.find(kDefaultAcl);
  if (acl == of_parent.end() || TypeOf(make.mode) == FileType::kSymlink) {
    make.mode &= ~(umask & 0777);
    return;
  }
  make.mode &= ~0777U | ModeOfAcl(acl->second).value_or(0);
  if (IsExtendedAcl(acl->second)) make.xattrs.emplace(kAccessAcl, acl->second);
  if (TypeOf(make.mode) == FileType::kDirectory) make.xattrs.insert(*acl);
}

bool IsPermitted(const Inode& inode, const Xattrs& xattrs, uint32_t uid,
                 absl::FunctionRef<bool(uint32_t gid)> is_in_group, uint32_t needed) {
  const auto suffice = [needed](uint32_t rights) { return (rights & needed) == needed; };
  if (uid == inode.uid) return suffice(inode.mode >> 6);
  const uint32_t mask = inode.mode >> 3;
  const auto acl = xattrs.find(kAccessAcl);
  if (acl == xattrs.end()) return suffice(is_in_group(inode.gid) ? mask : inode.mode);
  bool in_a_group = false;
  for (const AclEntry& entry : EntriesOfAcl(acl->second)) {
    if (entry.tag == AclEntry::kUser && entry.id == uid) return suffice(entry.rights & mask);
    if (entry.tag != AclEntry::kOwnGroup && entry.tag != AclEntry::kGroup) continue;
    if (!is_in_group(entry.tag == AclEntry::kGroup ? entry.id : inode.gid)) continue;
    if (suffice(entry.rights & mask)) return true;
    in_a_group = true;
  }
  return !in_a_group && suffice(inode.mode);
}

}  // namespace cairn::mount

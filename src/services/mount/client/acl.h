// POSIX ACLs, in the format of Linux's xattrs. The mode has the rights of the owner, the mask and the
// others. Their stored entries do not count, so a `chmod` need not know of ACLs.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>

#include "src/services/mount/tree/item.h"

namespace cairn::mount {

inline constexpr std::string_view kAccessAcl = "system.posix_acl_access";
inline constexpr std::string_view kDefaultAcl = "system.posix_acl_default";
inline constexpr uint32_t kMayRead = 4, kMayWrite = 2, kMaySearch = 1;

// The bits 0777 that go with the ACL. No value: it is malformed.
std::optional<uint32_t> ModeOfAcl(std::string_view acl);
// Whether it says more than a mode can.
bool IsExtendedAcl(std::string_view acl);
std::string AclWithMode(std::string acl, uint32_t mode);
// Applies the default ACL among the parent's xattrs, or else the umask.
void InheritAcl(const Xattrs& of_parent, uint32_t umask, item::Make& make);
// Whether a user without privileges has all the `needed` rights.
bool IsPermitted(const Inode& inode, const Xattrs& xattrs, uint32_t uid,
                 absl::FunctionRef<bool(uint32_t gid)> is_in_group, uint32_t needed);

}  // namespace cairn::mount

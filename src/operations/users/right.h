// A right as operators write it, such as bucket:photos/2027/, and as the permission that stores it.
#pragma once

#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/store/auth/directory.h"

namespace cairn::users {

// `access` is read, write, readwrite or objects. InvalidArgument says what to write.
Result<auth::Permission> ParseRight(std::string_view access, std::string_view what);
// Refuses a right that grants more than it says, or that can never match. Revoking one is fine.
// ParseRight must have accepted `what`.
Status CheckGrantable(std::string_view what);
// For a user or role that is about to be made.
Status CheckNewName(std::string_view name);
// Both words. It also shows permissions that only etcdctl can make.
std::string DescribeRight(const auth::Permission& permission);

}  // namespace cairn::users

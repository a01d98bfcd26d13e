// The access `objects`: it reads and changes a bucket's objects, but does not change the bucket.
//
// To a Directory it is an unknown number, which permits nothing. So it opens no key of any store,
// and a service that does not know it refuses.
#pragma once

#include <algorithm>
#include <string_view>

#include "src/store/auth/directory.h"

namespace cairn::auth {

inline constexpr Access kObjectAccess{3};

// `range` is one key, or has an end.
inline bool HasObjectAccess(const Directory& users, std::string_view name, mvcc::KeyRange range) {
  const auto covers = [range](const Permission& each) {
    if (each.access != kObjectAccess || range.key < each.key) return false;
    return each.range_end == kOpenEnd ||
           (range.range_end.empty() ? range.key < each.range_end
                                    : range.range_end <= each.range_end);
  };
  const User* const user = users.FindUser(name);
  return user != nullptr && std::ranges::any_of(user->roles, [&](const std::string& role_name) {
           const Role* const role = users.FindRole(role_name);
           return role != nullptr && std::ranges::any_of(role->permissions, covers);
         });
}

}  // namespace cairn::auth

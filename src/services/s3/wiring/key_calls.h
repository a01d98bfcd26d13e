// The calls for access keys that any user of a closed cluster may make. src/operations/users/account serves
// them. Operators change the keys of others with calls::kWrite.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/fields.h"
#include "src/services/frontend/permissions.h"

namespace catalogpb {
class AccessKey;
}

namespace cairn::s3 {

struct KeyRow {
  std::string name, id, account, user;
  int64_t created_ms = 0;
  // What both its limits and its user's permissions allow. Policies of buckets are left out.
  std::string may = {};    // "write,jobs", or "nothing"
  std::string where = {};  // "logs/*,photos/2027/* (read)"
};
void Fields(auto& io, Is<KeyRow> auto& v) {
  io(v.name, v.id, v.account, v.user, v.created_ms, v.may, v.where);
}

struct KeyList {
  std::vector<KeyRow> keys;  // by name
};
void Fields(auto& io, Is<KeyList> auto& v) {
  io(v.keys);
  io.SkipRest();
}

inline constexpr frontend::Call<frontend::Empty, KeyList> kListKeysCall{
    "/cairnpb.Keys/List", frontend::kOwnerOrRoot, frontend::OnlyReads};
// Takes a name and limits. The answer is the caller's new key, with its id and secret, and the name
// USER/NAME.
inline constexpr frontend::Call<catalogpb::AccessKey, catalogpb::AccessKey> kAddOwnKeyCall{
    "/cairnpb.Keys/Add", frontend::Permission::kUser, frontend::WritesOwnLine};
// Takes the name or id of one of the caller's keys.
inline constexpr frontend::Call<std::string, frontend::Empty> kRemoveOwnKeyCall{
    "/cairnpb.Keys/Remove", frontend::Permission::kUser, frontend::WritesOwnLine};

}  // namespace cairn::s3

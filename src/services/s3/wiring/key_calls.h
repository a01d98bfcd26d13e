// The calls for access keys that any user of a closed cluster may make. src/services/account serves
// them. Operators change the keys of others with calls::kWrite.
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/fields.h"

namespace cairn::s3 {

// The answer is a KeyList: of all keys for the role root, and otherwise of the caller's.
inline constexpr char kListKeysCall[] = "/cairnpb.Keys/List";
// Takes a catalogpb::AccessKey with a name and limits. The answer is the caller's new key, with its id
// and secret, and the name USER/NAME.
inline constexpr char kAddOwnKeyCall[] = "/cairnpb.Keys/Add";
// Takes the name or id of one of the caller's keys. The answer is empty.
inline constexpr char kRemoveOwnKeyCall[] = "/cairnpb.Keys/Remove";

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

}  // namespace cairn::s3

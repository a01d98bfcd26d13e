// The access key that `cairn standalone` makes while the operator has given none. Anybody can guess
// it, so the member that adds any other key removes it before it answers.
#pragma once

#include "proto/cairn/objects.pb.h"

namespace cairn::objects {

inline constexpr char kDefaultKeyName[] = "minio-default";
inline constexpr char kDefaultKeyIdAndSecret[] = "minioadmin";
// The console makes keys with such ids for its links. Nobody gets their secrets, so they do not end
// the default key.
inline constexpr char kConsoleKeyPrefix[] = "console~";

inline bool IsDefaultKey(const catalogpb::AccessKey& key) {
  return key.name() == kDefaultKeyName && key.id() == kDefaultKeyIdAndSecret;
}

inline catalogpb::Write RemovalOfDefaultKey() {
  catalogpb::Write write;
  write.mutable_caller()->set_is_operator(true);
  write.set_remove_access_key(kDefaultKeyName);
  return write;
}

}  // namespace cairn::objects

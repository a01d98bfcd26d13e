// What `cairn user` needs beyond etcd's service Auth. That service has their handlers, and checks the
// permission as for its own calls.
#pragma once

#include <string>

#include "src/services/frontend/call.h"

namespace etcdserverpb {
class AuthUserListResponse;
}  // namespace etcdserverpb

namespace cairn::frontend {

// Their message is auth::kClosedMessage, or empty for an open cluster.
inline constexpr Call<Empty, std::string> kGetClosedCall{"/cairnpb.Users/GetClosed",
                                                         Permission::kRoot, OnlyReads};
inline constexpr Call<std::string, Empty> kSetClosedCall{"/cairnpb.Users/SetClosed",
                                                         Permission::kRoot, AlwaysChanges};
// UserList for those who can never have a password. etcd's API does not tell that.
inline constexpr Call<Empty, etcdserverpb::AuthUserListResponse> kListPasswordlessCall{
    "/cairnpb.Users/ListPasswordless", Permission::kRoot, OnlyReads};

}  // namespace cairn::frontend

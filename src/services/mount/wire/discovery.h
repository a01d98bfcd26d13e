// The call with which `cairn mount` finds the gateways. It goes to etcd's port of any member, and
// any user may make it.
#pragma once

#include <string>

#include "src/services/frontend/call.h"

namespace cairn::mount::wire {

// The request is the name of a file system. The answer has the URLs of the mount ports, with commas,
// and those of the asked member first. The messages of errors are for people. NotFound: there is no
// such file system. FailedPrecondition: no member has --listen-mount-urls. Unavailable: ask another.
inline constexpr frontend::Call<std::string, std::string> kGatewaysCall{
    "/cairnpb.Mount/Gateways",
    frontend::Permission::kUser,
    frontend::OnlyReads,
    {.members = frontend::Serving::kStoppedToo, .needs_leader = false}};

}  // namespace cairn::mount::wire

// The calls that a gateway passes on to a copy of the root: about leases, users, alarms, compaction and
// the members. The gateway adds what only the shards know, and the store's revision.
#pragma once

#include <memory>
#include <span>
#include <string_view>

#include "src/net/http/server.h"
#include "src/services/sharding/gateway/context.h"

namespace cairn::sharding {

// The unary methods for TakeForRoot.
std::span<const std::string_view> RootMethods();
void TakeForRoot(Context& context, const http::CallInfo& info, std::string_view message,
                 http::UnaryCall call);

inline constexpr std::string_view kKeepAlivePath = "/etcdserverpb.Lease/LeaseKeepAlive";
std::unique_ptr<http::StreamHandler> TakeKeepAlive(Context& context, const http::CallInfo& info,
                                                   http::StreamCall call);

}  // namespace cairn::sharding

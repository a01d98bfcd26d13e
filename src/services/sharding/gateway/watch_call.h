// etcdserverpb.Watch at a gateway: one client's stream of watches (merged_watch.h).
#pragma once

#include <memory>

#include "src/net/http/server.h"
#include "src/services/sharding/gateway/context.h"

namespace cairn::sharding {

std::unique_ptr<http::StreamHandler> TakeWatch(Context& context, const http::CallInfo& info,
                                               http::StreamCall call);

}  // namespace cairn::sharding

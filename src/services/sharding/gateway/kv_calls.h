// etcdserverpb.KV at a gateway, except Compact.
#pragma once

#include <memory>
#include <string_view>

#include "src/cluster/member/host_view.h"
#include "src/net/http/server.h"
#include "src/services/sharding/gateway/context.h"
#include "src/store/command/command.h"

namespace cairn::sharding {

// In reads.cc.
void TakeRange(Context& context, const http::CallInfo& info, std::string_view message,
               http::UnaryCall call);
std::unique_ptr<http::StreamHandler> TakeRangeStream(Context& context, const http::CallInfo& info,
                                                     http::StreamCall call);
// `message` is a valid transaction that only reads.
void TakeReadingTxn(Context& context, const http::CallInfo& info, std::string_view message,
                    http::UnaryCall call);

// In writes.cc. `kind` is kPut, kDeleteRange or kTxn.
void TakeWrite(Context& context, const member::HostView& host, command::Kind kind,
               const http::CallInfo& info, std::string_view message, http::UnaryCall call);

}  // namespace cairn::sharding

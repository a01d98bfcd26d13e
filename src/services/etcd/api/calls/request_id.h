// RequestId: a client's name for one write, in the metadata `cairn-request-id`. A write that is
// repeated with it is applied once (docs/using/requests.md#request-ids).
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/net/http/server.h"
#include "src/store/command/command.h"

namespace cairn::etcd {

// For Guard::request_id and request_hash.
struct RequestId {
  std::string bytes;  // empty: the call has no id
  uint64_t hash = 0;
};

// `kind` and `message` are as for HashOfRequest. Error: InvalidArgument.
Result<RequestId> RequestIdOf(const http::CallInfo& info, command::Kind kind,
                              std::string_view message);

}  // namespace cairn::etcd

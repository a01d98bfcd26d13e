// How a higher layer answers calls of its own on a data port (DataNode::Serve). It gets the port's
// authentication, TLS and limits. Its clients use a Caller.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/objects/chain/budget.h"

namespace cairn::objects {

enum class FrameType : uint16_t;

struct CallAnswer {
  Status status = {};       // the caller gets its code and message; if it is not Ok, nothing else
  std::string fields = {};  // at most kMaxMessageBytes
  SharedBytes blocks = {};  // whole blocks, at most kMaxFrameBlocks; nobody checks their contents
  Budget::Loan loan = {};   // ends once the socket has taken the blocks
};

// Call it once, on the port's loop, at once or later. It does nothing if the connection has ended.
using Respond = absl::AnyInvocable<void(CallAnswer)>;

// `peer` and `fields` are valid during the call.
using CallHandler =
    absl::AnyInvocable<void(const Peer& peer, std::string_view fields, Respond respond)>;
using CallHandlers = std::map<FrameType, CallHandler>;

}  // namespace cairn::objects

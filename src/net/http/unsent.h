// What a client is told if its answer does not fit into the budget for unsent data.
#pragma once

#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::http {

// Answers up to this size are always accepted, however much is waiting for the client already. The
// number of calls on a connection limits how many there are.
inline constexpr size_t kShortAnswer = 1 << 10;

// RESOURCE_EXHAUSTED would mean that nothing has happened.
inline Status NoRoomForAnswer(bool wrote, std::string_view advice) {
  return {wrote ? StatusCode::kUnavailable : StatusCode::kResourceExhausted,
          "the answer does not fit into this connection's limit for unsent data: " +
              std::string(advice)};
}
inline Status NoRoomForReply(bool wrote) {
  return NoRoomForAnswer(wrote, "read answers faster, or ask for less at a time");
}
inline Status NoRoomForPiece(bool wrote) { return NoRoomForAnswer(wrote, "read answers faster"); }
inline Status NoRoomForMessage() {
  return {StatusCode::kResourceExhausted, "the client does not read this stream fast enough"};
}
inline constexpr std::string_view kNoRoomForHttpReply =
    "too many answers to this client are unsent\n";

}  // namespace cairn::http

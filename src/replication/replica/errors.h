// Errors that several parts of the replica return.
#pragma once

#include "src/base/status.h"

namespace cairn::replica {

inline Status TooManyRequests() {
  return {StatusCode::kResourceExhausted, Reason::kTooManyRequests, "too many requests"};
}
inline Status TimedOut() {
  return {StatusCode::kUnavailable, Reason::kTimedOut, "request timed out"};
}
inline Status ServerStopped() {
  return {StatusCode::kUnavailable, Reason::kStopped, "the replica has stopped"};
}

}  // namespace cairn::replica

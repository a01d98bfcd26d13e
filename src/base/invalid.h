// The error for a flag, a file or a request that is wrong.
#pragma once

#include <string>
#include <utility>

#include "src/base/status.h"

namespace cairn {

inline Status Invalid(std::string message) {
  return {StatusCode::kInvalidArgument, std::move(message)};
}

}  // namespace cairn

// Small pieces of the formats, for the sources of this folder.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/store/command/command.h"

namespace cairn::sharding::coding {

std::string Command(command::Kind kind, const auto&... fields) {
  return codec::Encode(codec::Fixed(kind), fields...);
}
// `command` must not be empty.
inline command::Kind KindOf(std::string_view command) {
  return command::Kind{static_cast<uint8_t>(command[0])};
}

inline Status Damaged(std::string_view record) {
  return {StatusCode::kDataLoss, "the record of " + std::string(record) + " cannot be read"};
}

}  // namespace cairn::sharding::coding

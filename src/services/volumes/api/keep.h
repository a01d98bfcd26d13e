// The call that sets or tells the length of a volume's history. It needs the volume's role root.
//
// The request is a varint: milliseconds, or 0 to change nothing. The answer has two: the length now,
// and the time of the oldest commit, which is 0 while the history is complete.
#pragma once

#include <chrono>
#include <string_view>

#include "src/env/time.h"

namespace cairn::volumes {

inline constexpr std::string_view kKeepPath = "/cairnpb.Volume/Keep";
// Readers need the time until their pin is written.
inline constexpr env::Duration kLeastKeep = std::chrono::minutes(5);

}  // namespace cairn::volumes

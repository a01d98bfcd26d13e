// The call that sets or tells the length of a volume's history. It needs the volume's role root.
#pragma once

#include <chrono>
#include <cstdint>
#include <string_view>

#include "src/env/time.h"
#include "src/services/frontend/call.h"

namespace cairn::volumes {

struct Kept {
  uint64_t keep_ms = 0;    // the length now
  uint64_t oldest_ms = 0;  // the time of the oldest commit; 0 while the history is complete
};
void Fields(auto& io, Is<Kept> auto& v) {
  io(v.keep_ms, v.oldest_ms);
  io.SkipRest();
}

inline bool SetsLength(std::string_view request) { return request != std::string_view("\0", 1); }

// The request is the length in milliseconds, or 0 to change nothing.
inline constexpr frontend::Call<uint64_t, Kept> kKeepCall{"/cairnpb.Volume/Keep",
                                                          frontend::Permission::kRoot, SetsLength};

// Readers need the time until their pin is written.
inline constexpr env::Duration kLeastKeep = std::chrono::minutes(5);

}  // namespace cairn::volumes

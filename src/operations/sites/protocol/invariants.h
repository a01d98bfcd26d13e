// The invariants of sites that share a repository. `./x model` and `./x sim --sites` check them.
#pragma once

#include <cstdint>

#include "src/env/time.h"

namespace cairn::standby {

// Each member of a site that takes writes looks for a takeover at least this often.
inline constexpr env::Duration kLongestBetweenLooks = env::seconds(15);
// From a takeover until the old site takes no write, if that reaches the repository and has majorities.
inline constexpr env::Duration kLongestOverlap = kLongestBetweenLooks + env::seconds(5);
// A forced promotion serves no backup that is more than this older than the followed site's newest.
inline constexpr int64_t kLongestPassOverSeconds = 60;

}  // namespace cairn::standby

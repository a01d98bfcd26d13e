// Reads the flags that say who a new member is (src/services/frontend/new_member.h).
#pragma once

#include <span>
#include <string>

#include "src/base/status.h"
#include "src/config/config.h"

namespace cairn::config {

// The member's settings, as for its first start. InvalidArgument: one line that says what to do.
Result<config::Config> ReadMemberFlags(std::span<const std::string> flags,
                                       const membership::LookUp& look_up);

}  // namespace cairn::config

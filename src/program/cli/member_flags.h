// What the command lines of `cairn restore` and `cairn migrate` share: the flags of `cairn server`
// that say who a new member is.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/program/config/config.h"

namespace cairn::cli {

extern const std::string_view kMemberFlagsHelp;
bool IsMemberFlag(std::string_view name);
// The member's settings, as for its first start. InvalidArgument: one line that says what to do.
Result<config::Config> ReadMemberFlags(std::span<const std::string> flags,
                                       const membership::LookUp& look_up);

}  // namespace cairn::cli

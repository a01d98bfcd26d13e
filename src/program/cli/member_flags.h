// What the command lines of `cairn restore` and `cairn migrate` share: the flags of `cairn server`
// that say who a new member is.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/program/config/config.h"

namespace cairn::cli {

// "--name=value" or "--name", with one dash or two.
struct Flag {
  std::string name;
  std::optional<std::string> value;
};
Flag SplitFlag(std::string_view argument);

extern const std::string_view kMemberFlagsHelp;
bool IsMemberFlag(std::string_view name);
// The member's settings, as for its first start. InvalidArgument: one line that says what to do.
Result<config::Config> ReadMemberFlags(std::span<const std::string> flags,
                                       const membership::LookUp& look_up);

}  // namespace cairn::cli

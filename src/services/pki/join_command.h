// `cairn init`, `cairn invite` and `cairn join`.
#pragma once

#include <vector>

#include "src/services/common/command.h"

namespace cairn::pki {

inline constexpr std::string_view kDefaultLifetime = "2160h";
// --certificate-lifetime, in seconds.
Result<int64_t> ReadLifetime(std::string_view text);

std::vector<frontend::Command> JoinCommands();

}  // namespace cairn::pki

// The names of this machine, of this process, and of programs.
#pragma once

#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::env::posix {

std::string HostName();
// "HOST:PID", to tell people which process this is.
std::string ProcessName();

// Like FindProgram, but a path is checked too. NotFound, or another error if it cannot be executed.
Result<std::string> FindExecutable(std::string_view name, std::string_view search_path);

}  // namespace cairn::env::posix

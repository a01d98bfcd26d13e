// Questions to the person who started a command.
#pragma once

#include <optional>
#include <string>

namespace cairn::env::posix {

// Reads one line without showing it. Nothing if the standard input is no terminal.
std::optional<std::string> AskForSecret(const std::string& prompt);

}  // namespace cairn::env::posix

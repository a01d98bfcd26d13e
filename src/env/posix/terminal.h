// The terminal of the person who started a command.
#pragma once

#include <optional>
#include <string>

namespace cairn::env::posix {

// Reads one line without showing it. Nothing if the standard input is no terminal.
std::optional<std::string> AskForSecret(const std::string& prompt);

// The height of the terminal on the standard output; 0 if unknown. Nothing if there is no terminal.
std::optional<size_t> TerminalRows();
// Likewise the width of the terminal on the standard error.
std::optional<size_t> TerminalColumns();

}  // namespace cairn::env::posix

// What `cairn help` prints. All of it follows from the declarations.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "src/services/frontend/command.h"

namespace cairn::frontend {

// All commands, by task.
std::string Overview(std::span<const Command> commands);
std::string HelpOf(const Command& command);
// The same for programs: packaging/commands.py reads it.
std::string HelpAsJson(std::span<const Command> commands);

// `head`, and `text` from the column `indent` on, in lines that fit a terminal.
std::string Wrapped(std::string head, std::string_view text, size_t indent);

}  // namespace cairn::frontend

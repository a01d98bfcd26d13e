// A question to the person who has typed a command.
#pragma once

#include <string>

namespace cairn::env::posix {

// Whether a person has typed this command at a prompt. A script is not asked, even on a terminal.
bool CanAsk();
// Asks on stderr, and returns whether the answer is "y" or "yes".
bool Agrees(const std::string& question);

}  // namespace cairn::env::posix

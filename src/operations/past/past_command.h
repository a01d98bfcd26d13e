// `cairn ls`, `cairn cat` and `cairn cp`.
#pragma once

#include <vector>

#include "src/services/frontend/command.h"

namespace cairn::past {

std::vector<frontend::Command> PastCommands();

}  // namespace cairn::past

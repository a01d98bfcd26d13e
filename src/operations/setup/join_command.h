// `cairn init`, `cairn invite` and `cairn join`.
#pragma once

#include <vector>

#include "src/services/frontend/command.h"

namespace cairn::setup {

std::vector<frontend::Command> JoinCommands();

}  // namespace cairn::setup

// `cairn invite` and `cairn ca`.
#pragma once

#include <vector>

#include "src/services/frontend/command.h"

namespace cairn::pki {

std::vector<frontend::Command> TrustCommands();

}  // namespace cairn::pki

// `cairn invite` and `cairn ca`.
#pragma once

#include <vector>

#include "src/services/common/command.h"

namespace cairn::pki {

std::vector<frontend::Command> TrustCommands();

}  // namespace cairn::pki

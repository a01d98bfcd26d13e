// `cairn usage`.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::usage {

frontend::Command UsageCommand();

}  // namespace cairn::usage

// `cairn leave`: the reverse of `cairn init` and `cairn join`.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::setup {

frontend::Command LeaveCommand();

}  // namespace cairn::setup

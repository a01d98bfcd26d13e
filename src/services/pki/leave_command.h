// `cairn leave`: the reverse of `cairn init` and `cairn join`.
#pragma once

#include "src/services/common/command.h"

namespace cairn::pki {

frontend::Command LeaveCommand();

}  // namespace cairn::pki

// `cairn login`.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::signon {

frontend::Command LoginCommand();

}  // namespace cairn::signon

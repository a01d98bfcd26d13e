// `cairn login`.
#pragma once

#include "src/services/common/command.h"

namespace cairn::signon {

frontend::Command LoginCommand();

}  // namespace cairn::signon

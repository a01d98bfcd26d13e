#pragma once

#include "src/services/frontend/command.h"

namespace cairn::activity {

frontend::Command TopCommand();
frontend::Command TraceCommand();

}  // namespace cairn::activity

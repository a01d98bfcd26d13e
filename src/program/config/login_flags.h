// The flags for passwords and tokens.
#pragma once

#include "src/base/status.h"
#include "src/program/config/config.h"
#include "src/program/config/flags.h"

namespace cairn::config {

// Fills in `login`. InvalidArgument has one line that says what to do.
Status ReadLogin(const FlagValues& values, Config* config);

}  // namespace cairn::config

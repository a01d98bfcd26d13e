// Volumes, as the process sees them. They have no flags and no port of their own.
#pragma once

#include "src/services/common/service.h"

namespace cairn::volumes {

// `command` comes from the program, because it builds on `cairn store`.
frontend::Service AsService(const frontend::Command& command);

}  // namespace cairn::volumes

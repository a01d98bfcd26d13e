// `cairn volume`. It adds links and the history to the verbs of `cairn store`.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::volumes {

frontend::Command VolumeCommand();

}  // namespace cairn::volumes

// `cairn raft`: shows the logs of a store's members side by side.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::status {

frontend::Command RaftCommand();

}  // namespace cairn::status

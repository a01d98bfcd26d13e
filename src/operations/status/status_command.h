// `cairn status`: asks members for their report of the cluster, and shows it.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::status {

frontend::Command StatusCommand();

}  // namespace cairn::status

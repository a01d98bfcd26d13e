// `cairn status`: asks members for their report of the cluster, and shows it.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::cli {

frontend::Command StatusCommand();

}  // namespace cairn::cli

// Reading the past: `cairn ls`, `cairn cat` and `cairn cp`, and the console's earlier versions.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::past {

frontend::Service AsService();

}  // namespace cairn::past

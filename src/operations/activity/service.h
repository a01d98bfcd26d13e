// `cairn top`, `cairn trace`, and the members' side of `cairn user limit`: docs/operating/activity.md.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::activity {

frontend::Service AsService();

}  // namespace cairn::activity

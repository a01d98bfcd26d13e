// `cairn user`: the users of the cluster, and their rights in all services.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::users {

frontend::Command UserCommand();

}  // namespace cairn::users

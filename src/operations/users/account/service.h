// What users do for themselves, without the role root: docs/operating/users.md#what-users-do-themselves.
#pragma once

#include "src/services/frontend/service.h"

namespace cairn::account {

frontend::Service AsService();

}  // namespace cairn::account

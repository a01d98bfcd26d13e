// `cairn standby`: makes a cluster follow another site's backups, and switches between the sites.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::standby {

frontend::Command StandbyCommand();

}  // namespace cairn::standby

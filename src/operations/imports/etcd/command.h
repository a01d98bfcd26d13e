// `cairn migrate`: its flags, and what it says.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::etcd::migration {

frontend::Command MigrateCommand();

}  // namespace cairn::etcd::migration

// `cairn settings`: shows and changes what the cluster keeps for all members.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::settings {

frontend::Command SettingsCommand();

}  // namespace cairn::settings

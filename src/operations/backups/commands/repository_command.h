// `cairn repository`: looks after the backups in a repository.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::backup {

frontend::Command RepositoryCommand();

}  // namespace cairn::backup

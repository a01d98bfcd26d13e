// `cairn repository`: looks after the backups in a repository.
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::cli {

frontend::Command RepositoryCommand();

}  // namespace cairn::cli

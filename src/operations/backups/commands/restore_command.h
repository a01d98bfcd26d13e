// `cairn restore`: chooses between the two kinds of backups, and runs the restore.
#pragma once

#include "src/config/config.h"
#include "src/operations/backups/commands/restore_flags.h"

namespace cairn::backup {

// Returns the exit status.
int RestoreMember(const config::Config& config, const RestoreFlags& flags);

}  // namespace cairn::backup

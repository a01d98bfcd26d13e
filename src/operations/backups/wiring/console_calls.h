// The console's call for the backups in this member's repository.
#pragma once

#include "src/operations/backups/wiring/backup_flags.h"
#include "src/services/console/calls.h"

namespace cairn::backup {

// `config` may change between calls, and must be there for each.
void AddBackupCalls(env::FileSystem& files, const config::BackupConfig& config,
                    console::ConsoleCalls& calls);

}  // namespace cairn::backup

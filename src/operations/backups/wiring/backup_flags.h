// The flags of `cairn server` for backups on a schedule. The cluster can keep them as settings.
#pragma once

#include <string>

#include "src/operations/backups/transfer/schedule.h"
#include "src/operations/backups/wiring/access.h"
#include "src/services/frontend/config/flags.h"

namespace cairn::config {

struct BackupConfig {
  // Reads the files each time, because keys change. For a file that has gone, it takes what
  // ReadBackup has read. It blocks.
  Result<backup::Access> PresentAccess(env::FileSystem& files) const;

  backup::Access access;  // without a place, this member makes no backups
  std::string key_file, credentials_file;
  backup::Schedule::Options schedule;
};

FlagSet BackupFlags();
// Reads no file, so `access` has only the place.
Result<BackupConfig> ParseBackup(const FlagValues& values);
// Also reads the files, and checks the credentials.
Result<BackupConfig> ReadBackup(const FlagValues& values, TextOfFile read);

}  // namespace cairn::config

// The flags of `cairn server` for backups on a schedule.
#pragma once

#include <string>

#include "src/services/backup/transfer/schedule.h"
#include "src/services/backup/wiring/access.h"
#include "src/services/common/config/common.h"
#include "src/services/common/config/flags.h"

namespace cairn::config {

struct BackupConfig {
  backup::Access PresentAccess(env::FileSystem& files) const {
    backup::Access present = access;
    const Result<std::string> text = env::ReadWholeFile(files, credentials_file);
    if (text.ok()) present.variables = backup::VariablesIn(*text);
    return present;
  }

  backup::Access access;
  std::string credentials_file;  // it is read again after a failure, because keys change
  backup::Schedule::Options schedule;
};

FlagSet BackupFlags();
// Without a place, this member makes no backups.
Result<BackupConfig> ReadBackup(const FlagValues& values, TextOfFile read, Common* member);

}  // namespace cairn::config

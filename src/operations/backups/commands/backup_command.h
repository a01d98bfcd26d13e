// `cairn backup`: saves all stores of a running cluster in one file (docs/operating/backup.md).
#pragma once

#include "src/services/frontend/command.h"

namespace cairn::backup {

frontend::Command BackupCommand();

}  // namespace cairn::backup

// `cairn backup`: saves all stores of a running cluster in one file (docs/operating/backup.md).
#pragma once

#include <span>
#include <string>

#include "src/base/status.h"

namespace cairn::cli {

std::string BackupUsage();

// `arguments` follow the word `backup`. Returns the exit status, or what is wrong with them.
Result<int> RunBackup(std::span<const std::string> arguments,
                      std::span<const std::string> environment);

}  // namespace cairn::cli

// The console's call for this member's audit log.
#pragma once

#include "src/config/log_flags.h"
#include "src/env/file.h"
#include "src/services/console/calls.h"

namespace cairn::console {

// `files` must outlive the calls.
void AddAuditCalls(env::FileSystem& files, const config::LogConfig& config, ConsoleCalls& calls);

}  // namespace cairn::console

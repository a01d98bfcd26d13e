// The console's call for this member's audit log.
#pragma once

#include "src/env/file.h"
#include "src/program/config/log_flags.h"
#include "src/services/common/console.h"

namespace cairn::admin {

// `files` must outlive the calls.
void AddAuditCalls(env::FileSystem& files, const config::LogConfig& config,
                   frontend::ConsoleCalls& calls);

}  // namespace cairn::admin

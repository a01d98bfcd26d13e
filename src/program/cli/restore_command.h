// `cairn restore`: chooses between the two kinds of backups, and runs the restore.
#pragma once

#include <string>

#include "src/base/status.h"
#include "src/cluster/datadir/new_member.h"
#include "src/env/posix/real_env.h"
#include "src/program/cli/offline_flags.h"

namespace cairn::cli {

// Returns what to tell the user.
Result<std::string> RunRestore(env::posix::RealEnv& real, datadir::RestoreOptions options,
                               const RestoreFlags& flags);

}  // namespace cairn::cli

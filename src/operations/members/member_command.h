// `cairn member`, and the verbs of `cairn store` that repairs need
// (docs/operating/changing-members.md).
#pragma once

#include <string>

#include "src/base/status.h"
#include "src/services/frontend/command.h"

namespace cairn::members {

frontend::Command MemberCommand();

// `cairn member rm` without its question. Returns the text to print. NotFound: there is no such
// member. `force`: even if its disks may have the last copy of some bytes.
Result<std::string> Remove(frontend::RootClient& cluster, const std::string& name_or_id,
                           bool force);

// The Verb::run of `cairn store lead`, `disarm`, `compact` and `save`.
Result<int> LeadStore(const frontend::Invocation& call);
Result<int> DisarmStore(const frontend::Invocation& call);
Result<int> CompactStore(const frontend::Invocation& call);
Result<int> SaveStore(const frontend::Invocation& call);

}  // namespace cairn::members

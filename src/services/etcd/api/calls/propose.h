// Writes that need nothing but the log: the message is the command, and its result is the answer.
#pragma once

#include <string>
#include <string_view>

#include "src/env/time.h"
#include "src/net/http/server.h"
#include "src/replication/replica/replica.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/frontend/proposer.h"
#include "src/services/frontend/quota.h"
#include "src/store/command/command.h"

namespace cairn::etcd {

// Proposes a command. `buffer` is for its bytes: a caller that reuses it avoids allocations.
void ProposeCommand(const frontend::Proposer& proposer, command::Kind kind,
                    const Conditions& conditions, env::Time deadline, std::string_view message,
                    std::string* buffer, replica::Replica::ProposeDone done);
// Proposes a command and answers the call with the result.
void Propose(const frontend::Proposer& proposer, command::Kind kind, const Conditions& conditions,
             env::Time deadline, std::string_view message, http::UnaryCall call);

// Whether a request that adds `cost` bytes (src/services/etcd/state/space_cost.h) may be proposed.
// If not, this takes over the call and fails it once the alarm is raised.
bool Admit(frontend::Quota& quota, uint64_t cost, http::UnaryCall& call);

}  // namespace cairn::etcd

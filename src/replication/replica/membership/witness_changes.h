// How a group gets the witness that it should have, and gets rid of others.
#pragma once

#include <optional>

#include "src/raft/raw_node.h"

namespace cairn::replica {

// The next change towards a configuration in which `wanted` is the only witness, and votes.
// kNobody: there should be none. `status` is the leader's. nullopt: the group is there, or has to
// wait for an answer of the witness.
std::optional<raft::ConfChange> NextWitnessChange(const raft::NodeStatus& status, NodeId wanted);

}  // namespace cairn::replica

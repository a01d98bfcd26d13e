// Configuration changes (dissertation 4): which configuration results, and the encoding of the log
// entry that carries it. Pure functions of values.
//
// A change of at most one voter needs only one step, because old and new majorities overlap (4.1).
// Any other change goes through a joint configuration, in which both majorities must agree (4.3).
//
// An entry holds the complete new configuration, not the difference. So a node that truncates the
// entry, or starts from a snapshot, knows the current configuration without reading other entries.
#pragma once

#include <cstddef>
#include <span>
#include <string>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/base/wire.h"
#include "src/raft/types.h"

namespace cairn::raft::conf_change {

// A larger group is refused, because each member costs the leader memory and messages.
inline constexpr size_t kMaxMembers = 64;

struct ConfEntry {
  ConfState conf;
  std::vector<ConfChange> changes;  // empty when leaving a joint configuration or undoing a change
  SharedBytes context;
};

inline bool IsJoint(const ConfState& conf) { return !conf.voters_outgoing.empty(); }
// True for a voter of either half and for a learner.
bool Holds(const ConfState& conf, NodeId id);
bool IsWitness(const ConfState& conf, NodeId id);
// The lists satisfy the rules of ConfState, and there is at least one voter.
bool IsValid(const ConfState& conf);

// Applies `changes` to `now`, which must not be joint. The result is joint if one step is not safe
// or not requested. An impossible change returns InvalidArgument, NotFound or AlreadyExists with
// the reason.
Result<ConfState> Enter(const ConfState& now, std::span<const ConfChange> changes,
                        Transition transition);
// The new half alone.
ConfState Leave(const ConfState& joint);
// The old half alone. Nodes that would have become voters stay as learners: most were learners
// before, and they may hold data. Learners that the change removed stay removed.
ConfState Undo(const ConfState& joint);

void PutConfState(WireWriter& to, const ConfState& conf);
// Returns InvalidArgument if the data is truncated or the configuration is not valid.
Result<ConfState> ReadConfState(WireReader& from);

SharedBytes Encode(const ConfEntry& entry);
Result<ConfEntry> Decode(const SharedBytes& data);

}  // namespace cairn::raft::conf_change

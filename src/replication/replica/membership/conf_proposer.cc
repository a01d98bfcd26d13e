#include "src/replication/replica/membership/conf_proposer.h"

#include <algorithm>
#include <string>

#include "src/base/fixed_words.h"
#include "src/base/mutation.h"
#include "src/replication/replica/command_tag.h"

namespace cairn::replica {
namespace {

// For a command that no client waits for: no process has this incarnation and number.
constexpr CommandTag kNobodys{0, 0};

// A client may simply try again.
Status NewLeader() { return {StatusCode::kUnavailable, Reason::kLeaderChanged, "leader changed"}; }

// Removing one of an odd number of voters can get stuck although everything else is committed. The
// others still need a majority of the same size, now without the removed voter. So the leader may
// take the removal back.
//
// Until then nobody may have left, because a member that applies its own removal stops for good. A
// joint configuration guarantees that (dissertation 4.3). With an even number of voters, the others
// need one vote less, and a simple change is enough.
raft::Transition TransitionOf(const std::vector<raft::ConfChange>& changes,
                              const raft::ConfState& conf) {
  const bool voter_goes = std::ranges::any_of(changes, [&](const raft::ConfChange& change) {
    return change.kind == raft::ConfChangeKind::kRemove &&
           std::ranges::binary_search(conf.voters, change.node);
  });
  const bool odd = conf.voters.size() % 2 == 1;
  return voter_goes && odd ? raft::Transition::kJoint : raft::Transition::kShortest;
}

}  // namespace

Status CannotChangeMembers(std::string_view why) {
  return {StatusCode::kFailedPrecondition, Reason::kConfChangeRefused,
          FixedWords(Reason::kConfChangeRefused) + ": " + std::string(why)};
}

Result<raft::EntryId> ConfProposer::Propose(const SharedBytes& command) {
  // The handler decides from the applied state, which must include every change before this one.
  const raft::EntryId applied = machine_.applied();
  if (applied.term != node_.term() && !MUTATION("conf-change-before-own-commit")) {
    return NewLeader();
  }
  if (!handler_) return CannotChangeMembers("there is no handler for changes");
  const raft::NodeStatus status = node_.status();
  if (applied.index < status.conf_index || !status.conf_committed) {
    return CannotChangeMembers("another change is under way");
  }
  auto changes = handler_(CommandOf(command.view()));
  if (!changes.ok()) return changes.status();
  auto id = node_.ProposeConfChange({.changes = *changes,
                                     .transition = TransitionOf(*changes, status.conf),
                                     .context = command,
                                     .only_context = changes->empty()});
  if (!id.ok()) return CannotChangeMembers(id.status().message());
  return id;
}

Result<raft::EntryId> ConfProposer::Undo(std::string_view command) {
  BytesArena arena(/*block_size=*/0);  // for this command alone
  return node_.UndoConfChange(TagCommand(arena, kNobodys, command));
}

}  // namespace cairn::replica

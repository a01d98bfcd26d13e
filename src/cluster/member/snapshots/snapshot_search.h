// SnapshotSearch: asks the other members for a snapshot, one after another, until one is in use.
//
// A leader offers a snapshot to a member whose log lacks something. In two other cases it does not
// know that anything is missing (docs/internals/snapshots.md#damage). Either this member's files
// are damaged, or its log has lost an entry that the others have cut from theirs.
#pragma once

#include <cstddef>
#include <functional>
#include <optional>
#include <set>

#include "src/cluster/member/snapshots/snapshot_member.h"
#include "src/env/timer.h"

namespace cairn::member {

class SnapshotSearch {
 public:
  // While `fetching` returns true, the search continues but asks nobody.
  SnapshotSearch(const SnapshotMember& member, std::function<bool()> fetching);
  SnapshotSearch(const SnapshotSearch&) = delete;
  SnapshotSearch& operator=(const SnapshotSearch&) = delete;
  ~SnapshotSearch();

  // The snapshot must cover the entry `least`, and those of earlier calls.
  void Begin(LogIndex least);
  void End();
  bool active() const { return need_.has_value(); }
  bool IsFor(LogIndex last) const { return need_ && last >= need_->least; }

  // Also asks this member, although no configuration known here includes it. This member may have
  // lost the newer configurations with its state. (The caller bounds their number.)
  void AddPeer(NodeId peer) { strangers_.insert(peer); }

 private:
  struct Need {
    LogIndex least;
    size_t asked = 0;  // members, repetitions included
  };

  void AskNext();

  const SnapshotMember& member_;
  const std::function<bool()> fetching_;
  std::set<NodeId> strangers_;
  std::optional<Need> need_;
  env::Timer timer_{member_.env.executor};  // while there is a need
};

}  // namespace cairn::member

// OwnId: gives a group that version 0.2 has founded an id of its own, in place of the shared one.
//
// A node with the shared id could not reach those with the new one. So every member must have the
// new id on its disk, as a *proposal*, before any member uses it:
//
//   1. The leader asks all members. If all answer and none has a proposal, it draws one.
//   2. Each follower asks the leader, and saves its proposal.
//   3. The leader hears the same proposal from all members, and adopts it.
//   4. A node adopts its proposal when it finds another node that has done so.
//
// Two leaders may both draw. Every node keeps the lowest proposal that it has heard. So once all
// members have reported the same one, no lower one exists. Connections stay open throughout.
//
// A wrong address may lead to another group with the same shared id. With its proposal, the two
// groups would share an id for good. So an answer counts only if that very node also calls.
#pragma once

#include "src/base/random.h"
#include "src/library/node/directory.h"
#include "src/library/node/inquiry.h"
#include "src/replication/replica/replica.h"

namespace cairn::node {

// A new id for a group. It is not 0.
inline ClusterId DrawId(Random& random) { return ClusterId(random.Next() | 1); }

class OwnId {
 public:
  // `proposed` is from Directory::ReadProposedId.
  OwnId(env::Env env, const Directory& directory, ClusterId shared, ClusterId proposed)
      : env_(env), directory_(directory), shared_(shared), proposed_(proposed), inquiry_(env) {}

  // Once a heartbeat. True: the node must adopt proposed() now. Errors are those of the disk.
  Result<bool> Tick(const raft::NodeStatus& status, const Addresses& peers,
                    const Addresses& callers);
  ClusterId proposed() const { return proposed_; }

 private:
  const env::Env env_;
  const Directory& directory_;
  const ClusterId shared_;
  ClusterId proposed_;  // durable; 0: none
  Inquiry inquiry_;
};

}  // namespace cairn::node

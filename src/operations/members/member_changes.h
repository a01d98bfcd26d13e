// MemberChanges: changes the members on behalf of an operator or an applicant. Any member can do
// that. The leader judges each step (src/cluster/leader/leader_members.h), and the caller checks
// permissions.
//
// Each change first asks the leader what is there, and does only what is missing. So it may be
// repeated after any crash, and several members may make it at once. A replacement is a removal and
// then an addition. The member is not listed in between, and Add completes it.
//
// Messages of errors are meant for operators. Use it on the first group's loop.
#pragma once

#include <functional>
#include <string>

#include "src/cluster/member/host.h"
#include "src/env/routine.h"
#include "src/operations/members/protocol.h"

namespace cairn::members {

class MemberChanges {
 public:
  using Outcome = env::Routine<Result<Answer>>;

  explicit MemberChanges(member::Host& host) : host_(host) {}

  // Ok: the first group has all that was acknowledged before this call. The pointer is valid until
  // the caller waits again.
  env::Routine<Result<const membership::Cluster*>> CatchUp(env::Time deadline);
  bool Reaches(NodeId id) const;

  // See Request for the fields that count.
  Outcome Find(std::string name_or_id, env::Time deadline);
  Outcome Add(Who who, env::Time deadline);
  Outcome Remove(NodeId id, env::Time deadline);
  Outcome Replace(Who who, env::Time deadline);
  Outcome Promote(NodeId id, env::Time deadline);
  Outcome Update(const Who& who, env::Time deadline);

 private:
  // The command that is still to be done. Empty: none is.
  using Plan = std::function<Result<std::string>(const membership::Cluster&, Answer*)>;
  Outcome Carry(Plan plan, env::Time deadline);
  bool IsCalled(const membership::Member& member, const std::string& name) const;
  Status CheckIsFree(const membership::Cluster& cluster, const Who& who, NodeId except) const;

  member::Host& host_;
};

}  // namespace cairn::members

// MemberCalls: the Calls of a member's lanes, over its connections to the others.
#pragma once

#include <map>
#include <memory>
#include <utility>
#include <vector>

#include "src/env/guarded.h"
#include "src/net/relay/links.h"
#include "src/services/sharding/order/callee.h"
#include "src/services/sharding/order/caller.h"
#include "src/services/sharding/order/link_labels.h"

namespace cairn::sharding {

// The kinds of this folder.
inline constexpr CallKind kSubmitCall = 1;
inline constexpr CallKind kCloseCall = 2;
inline constexpr CallKind kProposeCall = 3;
inline constexpr CallKind kCommitCall = 4;
inline constexpr CallKind kTicketCall = 5;
inline constexpr CallKind kNowCall = 6;

// It belongs to the main loop.
class MemberCalls {
 public:
  MemberCalls(env::Executor& executor, member::HostView& host);
  ~MemberCalls();

  Calls& On(env::Lane lane);

  // As in member::GroupObserver.
  void OnOpened(member::GroupMember& group);
  void OnClosing(GroupId group);
  void OnStoresChanged();

 private:
  class LaneCalls;

  member::HostView& host_;
  const NodeId self_;
  const LinkLabels labels_;
  Caller::Sums call_sums_;
  // By member, and by the kind of frames that they send.
  env::Guarded<std::map<std::pair<NodeId, int>, relay::Link::Sums>> link_sums_;
  Callee::Groups groups_;
  std::vector<std::unique_ptr<LaneCalls>> lanes_;
};

}  // namespace cairn::sharding

// Caller: the half of Calls that finds the place for each call, and keeps it until it is answered.
//
// While the place of a group is unknown, its calls are parked, and all its holders are asked where
// it is. So an election costs a few small records, however many calls wait.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/net/relay/links.h"
#include "src/services/sharding/order/call_link.h"

namespace cairn::member {
class HostView;
}

namespace cairn::sharding {

class LinkLabels;

class Caller {
 public:
  // The open calls of all loops.
  struct Sums {
    env::LaneSum calls, bytes;
  };

  Caller(env::Executor& executor, member::HostView& host, relay::Links& links,
         const LinkLabels& labels, Sums& sums);

  std::unique_ptr<relay::Link> MakeLink(NodeId to, uint64_t id, relay::Link::SendFrame send);

  // With `stream`, the call opens that stream, and `done` gets only errors.
  void Call(const Target& target, std::string_view request, env::Time deadline, Calls::Done done,
            StreamEnd* stream = nullptr);
  void OnStoresChanged();

 private:
  class Outgoing;
  struct Pending {
    // The slot, and above it a count that rises with each attempt. So late answers find nothing.
    uint64_t id = 0;
    Target target;
    bool open = false;
    SharedBytes request;
    env::Time deadline;
    Calls::Done done;
    std::shared_ptr<StreamEnd*> stream;
    Outgoing* link = nullptr;  // null while it is parked
    uint64_t position = 0;     // of its record
  };
  struct Route {
    explicit Route(env::Executor& executor) : timer(executor) {}

    std::array<NodeId, 3> at = {};  // by Place; kNobody: unknown
    Term term = {};                 // of the leader
    std::vector<uint64_t> parked;
    int rounds = 0;  // of questions in this search
    env::Time asked = {};
    env::Timer timer;
  };

  Outgoing& LinkTo(NodeId member, GroupId group);
  Pending* Find(uint64_t id);
  void Dispatch(Pending& call);
  void Unpark(Route& route);
  // The call leaves its link, and gets a new id.
  void Withdraw(Pending& call);
  void Redirect(Pending& call);
  void Settle(Pending& call, Result<std::string_view> answer);
  void OnAnswer(Outgoing& link, relay::Record kind, uint64_t id, WireReader& body);
  void OnBroken(const Outgoing& link);

  void SearchSoon(GroupId group, Route& route);
  void Search(GroupId group);
  void OnHere(NodeId member, GroupId group, WireReader& body);

  void SweepAt(env::Time time);
  void Sweep();

  env::Executor& executor_;
  const env::Lane lane_;
  member::HostView& host_;
  relay::Links& links_;
  const LinkLabels& labels_;
  BytesArena arena_;
  std::vector<Pending> calls_;
  std::vector<uint32_t> free_;
  env::LaneTally open_calls_, bytes_;
  std::map<GroupId, Route> routes_;
  env::Time sweep_at_ = env::Time::Never();
  env::Timer sweep_timer_{executor_};
  Lifetime lifetime_;
};

}  // namespace cairn::sharding

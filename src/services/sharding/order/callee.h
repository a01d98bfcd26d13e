// Callee: the half of Calls that takes the calls of all members for the groups of one loop.
//
// A member with one loop sends the calls for all groups over one link, which ends on the main loop.
// There the records for each other loop are copied to a *branch*: a link with the same id that stays
// within this process. That loop cannot tell it from a link of the caller.
#pragma once

#include <array>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <string_view>
#include <utility>

#include "src/services/sharding/order/call_link.h"

namespace cairn::member {
class HostView;
class StoreCopy;
}  // namespace cairn::member

namespace cairn::sharding {

class LinkLabels;

// The way back to one caller. Replies share it with their link, which may go first.
struct ReplyPath {
  CallLink* link = nullptr;
  size_t replies = 0;
};

// Whether this member believes that it leads the group.
bool Leads(member::StoreCopy& group, NodeId self);

class Callee {
 public:
  struct Group {
    member::StoreCopy* member = nullptr;
    std::array<CallHandler, 128> calls;
    std::map<CallKind, StreamHandler> streams;
  };
  // Gives a frame to another loop, as if the member `from` had sent it.
  using PassFrame = std::function<void(env::Lane to, NodeId from, std::string frame)>;

  Callee(member::HostView& host, const LinkLabels& labels, PassFrame pass);
  ~Callee();

  std::unique_ptr<relay::Link> MakeLink(NodeId from, uint64_t id, relay::Link::SendFrame send);
  // For a frame with which the loop `lane` answers on its branch of a link from `caller`.
  void OnBranchFrame(env::Lane lane, NodeId caller, std::string_view frame);

  void OnOpened(member::StoreCopy& group);
  void OnClosing(GroupId group);
  Group& At(GroupId group) { return groups_.at(group); }

 private:
  class Branch;
  class Incoming;
  struct Served {
    std::unique_ptr<StreamEnd> stream;
    std::unique_ptr<StreamServer> server;
  };

  // Null: the group is not open.
  Group* Find(GroupId group);
  void Take(Incoming& link, relay::Record kind, uint64_t call, WireReader& body);
  void Accept(Group& group, StreamHandler& handler, CallLink& link, uint64_t call,
              const Request& request);
  void SayWhere(Incoming& link, GroupId id);
  void Sweep();

  member::HostView& host_;
  env::Executor& executor_;
  const NodeId self_;
  const env::Lane lane_;
  const LinkLabels& labels_;
  const PassFrame pass_;
  std::map<GroupId, Group> groups_;
  env::TurnTask sweep_;
  std::map<GroupId, std::list<Served>> served_;
  std::map<std::pair<NodeId, uint64_t>, Incoming*> branched_;  // by caller and id
};

}  // namespace cairn::sharding

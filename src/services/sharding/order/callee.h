// Callee: the half of Calls that takes the calls of all members for the groups that are open here.
#pragma once

#include <array>
#include <list>
#include <map>
#include <memory>
#include <set>

#include "src/services/sharding/order/call_link.h"

namespace cairn::member {
class GroupMember;
class HostView;
}  // namespace cairn::member

namespace cairn::sharding {

// The way back to one caller. Replies share it with their link, which may go first.
struct ReplyPath {
  const env::Lane lane;
  CallLink* link = nullptr;
  size_t replies = 0;
};

// Whether this member believes that it leads the group.
bool Leads(member::GroupMember& group, NodeId self);

class Callee {
 public:
  struct Group {
    member::GroupMember* member = nullptr;
    std::array<CallHandler, 128> calls;
    std::map<CallKind, StreamHandler> streams;
  };
  // The callees of all lanes share it. Only the main loop changes it.
  using Groups = std::map<GroupId, Group>;

  Callee(env::Executor& executor, member::HostView& host, Groups& groups);
  ~Callee();

  std::unique_ptr<relay::Link> MakeLink(NodeId from, uint64_t id, relay::Link::SendFrame send);

  void OnClosing(GroupId group);

 private:
  class Incoming;
  struct Served {
    std::unique_ptr<StreamEnd> stream;
    std::unique_ptr<StreamServer> server;
  };

  // Null: the group is not open, or `link` cannot reach it.
  Group* Find(Incoming& link, GroupId group);
  void Take(Incoming& link, relay::Record kind, uint64_t call, WireReader& body);
  void Accept(Group& group, StreamHandler& handler, CallLink& link, uint64_t call,
              const Request& request);
  void SayWhere(Incoming& link, GroupId id);
  void Hurry(GroupId id);
  void Sweep();

  env::Executor& executor_;
  member::HostView& host_;
  const NodeId self_;
  const env::Lane lane_;
  Groups& groups_;
  env::TurnTask sweep_;
  std::map<GroupId, std::list<Served>> served_;
  std::set<GroupId> hurried_;
  env::Time hurry_again_;
};

}  // namespace cairn::sharding

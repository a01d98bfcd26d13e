// MemberCalls: the Calls of a member, over its connections to the others.
#pragma once

#include <memory>
#include <vector>

#include "src/net/relay/links.h"
#include "src/services/sharding/order/callee.h"
#include "src/services/sharding/order/caller.h"

namespace cairn::sharding {

// The kinds of this folder.
inline constexpr CallKind kSubmitCall = 1;
inline constexpr CallKind kCloseCall = 2;
inline constexpr CallKind kProposeCall = 3;
inline constexpr CallKind kCommitCall = 4;
inline constexpr CallKind kTicketCall = 5;
inline constexpr CallKind kNowCall = 6;

class MemberCalls final : public Calls, private relay::Links::Maker, private transport::Sender {
 public:
  MemberCalls(env::Executor& executor, member::HostView& host);
  ~MemberCalls() override;

  void Call(const Target& target, std::string_view request, env::Time deadline,
            Done done) override {
    caller_.Call(target, request, deadline, std::move(done));
  }
  std::unique_ptr<Stream> Open(const Target& target, std::string_view request, env::Time deadline,
                               Stream::Receiver* receiver) override;
  void Handle(GroupId group, CallKind kind, CallHandler handler) override {
    callee_.Handle(group, kind, std::move(handler));
  }
  void HandleStream(GroupId group, CallKind kind, StreamHandler handler) override {
    callee_.HandleStream(group, kind, std::move(handler));
  }
  NodeId LeaderOf(GroupId group) override { return caller_.LeaderOf(group); }

  // As in member::GroupObserver.
  void OnOpened(member::GroupMember& group) { callee_.OnOpened(group); }
  void OnClosing(GroupId group) { callee_.OnClosing(group); }
  void OnStoresChanged() { caller_.OnStoresChanged(); }

 private:
  std::unique_ptr<relay::Link> MakeOutgoing(NodeId to, uint64_t id,
                                            relay::Link::SendFrame send) override {
    return caller_.MakeLink(to, id, std::move(send));
  }
  std::unique_ptr<relay::Link> MakeIncoming(NodeId from, uint64_t id,
                                            relay::Link::SendFrame send) override {
    return callee_.MakeLink(from, id, std::move(send));
  }
  bool Send(NodeId to, transport::Channel channel, transport::Frame frame) override;
  void Flush() override {}

  member::HostView& host_;
  const NodeId self_;
  std::vector<transport::Frame> own_frames_;
  env::TurnTask deliver_;
  relay::Links links_;
  Caller caller_;
  Callee callee_;
};

}  // namespace cairn::sharding

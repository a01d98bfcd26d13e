// MemberCalls: the Calls of one loop, over its member's connections to the others.
#pragma once

#include <map>
#include <memory>
#include <string>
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

class MemberCalls final : public Calls, private relay::Links::Maker, private transport::Sender {
 public:
  // What those of all loops have in common.
  struct Shared {
    explicit Shared(member::HostView& host);

    const LinkLabels labels;
    Caller::Sums call_sums;
    // By member, and by the kind of frames that they send.
    env::Guarded<std::map<std::pair<NodeId, int>, relay::Link::Sums>> link_sums;
    std::vector<MemberCalls*> all;  // by env::Lane; complete before the loops start
  };

  // Both outlive it.
  MemberCalls(member::HostView& host, Shared& shared);
  ~MemberCalls() override;

  void Call(const Target& target, std::string_view request, env::Time deadline, Done done) override;
  std::unique_ptr<Stream> Open(const Target& target, std::string_view request, env::Time deadline,
                               Stream::Receiver* receiver) override;
  void Handle(GroupId group, CallKind kind, CallHandler handler) override;
  void HandleStream(GroupId group, CallKind kind, StreamHandler handler) override;

  // As in member::GroupObserver.
  void OnOpened(member::StoreCopy& group) { callee_.OnOpened(group); }
  void OnClosing(GroupId group) { callee_.OnClosing(group); }
  void OnStoresChanged() { caller_.OnStoresChanged(); }

 private:
  using LinkPtr = std::unique_ptr<relay::Link>;

  LinkPtr MakeOutgoing(NodeId to, uint64_t id, relay::Link::SendFrame send) override;
  LinkPtr MakeIncoming(NodeId from, uint64_t id, relay::Link::SendFrame send) override;
  LinkPtr ShareLimits(LinkPtr link, uint64_t id, NodeId peer, int kind);

  bool Send(NodeId to, transport::Channel channel, transport::Frame frame) override;
  void Flush() override {}
  void PassFrame(env::Lane to, NodeId from, uint8_t kind, std::string frame);
  void Deliver();

  member::HostView& host_;
  Shared& shared_;
  const NodeId self_ = host_.self();
  const env::Lane lane_ = host_.lane();
  std::vector<transport::Frame> own_frames_;
  env::TurnTask deliver_;
  Callee callee_;  // outlives its links
  relay::Links links_;
  Caller caller_;
};

}  // namespace cairn::sharding

#include "src/services/sharding/order/member_calls.h"

#include <functional>
#include <utility>

#include "src/cluster/member/host_view.h"

namespace cairn::sharding {

MemberCalls::Shared::Shared(member::HostView& host) : labels(host), all(host.views().size()) {
  host.SetFrameRouter(kCallsFrame, kCallsFrame + 1,
                      std::bind_front(&LinkLabels::LaneOfFrame, labels));
}

MemberCalls::MemberCalls(member::HostView& host, Shared& shared)
    : host_(host),
      shared_(shared),
      deliver_(host.executor(), [this] { Deliver(); }),
      callee_(host, shared.labels,
              [this](env::Lane to, NodeId from, std::string frame) {
                PassFrame(to, from, kCallsFrame, std::move(frame));
              }),
      links_(host.executor(), *this, kCallsFrame, *this),
      caller_(host.executor(), host, links_, shared.labels, shared.call_sums) {
  shared.all[lane_] = this;
  host.SetFrameHandler(kCallsFrame, kCallsFrame + 1,
                       [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                         links_.OnFrame(from, kind, payload.view());
                       });
}

MemberCalls::~MemberCalls() { host_.SetFrameHandler(kCallsFrame, kCallsFrame + 1, nullptr); }

void MemberCalls::Call(const Target& target, std::string_view request, env::Time deadline,
                       Done done) {
  caller_.Call(target, request, deadline, std::move(done));
}

std::unique_ptr<Stream> MemberCalls::Open(const Target& target, std::string_view request,
                                          env::Time deadline, Stream::Receiver* receiver) {
  auto stream = std::make_unique<StreamEnd>(receiver);
  const auto failed = [handle = stream->handle()](const Result<std::string_view>& opened) {
    if (!opened.ok() && *handle != nullptr) (*handle)->End(opened.status());
  };
  caller_.Call(target, request, deadline, failed, stream.get());
  return stream;
}

void MemberCalls::Handle(GroupId group, CallKind kind, CallHandler handler) {
  callee_.At(group).calls.at(kind) = std::move(handler);
}

void MemberCalls::HandleStream(GroupId group, CallKind kind, StreamHandler handler) {
  callee_.At(group).streams[kind] = std::move(handler);
}

MemberCalls::LinkPtr MemberCalls::MakeOutgoing(NodeId to, uint64_t id,
                                               relay::Link::SendFrame send) {
  return ShareLimits(caller_.MakeLink(to, id, std::move(send)), id, to, kCallsFrame);
}

MemberCalls::LinkPtr MemberCalls::MakeIncoming(NodeId from, uint64_t id,
                                               relay::Link::SendFrame send) {
  const env::Lane trunk = shared_.labels.LaneOfLink(kCallsFrame, id);
  if (trunk == lane_)
    return ShareLimits(callee_.MakeLink(from, id, std::move(send)), id, from, kCallsFrame + 1);
  // It is a branch, so its frames go back to the loop that has made it.
  return callee_.MakeLink(from, id, [this, trunk, from](std::string frame) {
    host_.On(trunk).executor().Post(
        [other = shared_.all[trunk], lane = lane_, from, bytes = std::move(frame)] {
          other->callee_.OnBranchFrame(lane, from, bytes);
        });
    return true;
  });
}

MemberCalls::LinkPtr MemberCalls::ShareLimits(LinkPtr link, uint64_t id, NodeId peer, int kind) {
  if (LinkLabels::HasLabel(id)) link->Share((*shared_.link_sums.Lock())[{peer, kind}], lane_);
  return link;
}

bool MemberCalls::Send(NodeId to, transport::Channel channel, transport::Frame frame) {
  if (to != self_) return host_.sender().Send(to, channel, std::move(frame));
  const env::Lane lane = shared_.labels.LaneOfFrame(frame.kind, frame.head);
  if (lane == lane_) {
    own_frames_.push_back(std::move(frame));
    deliver_.Request();
  } else {
    PassFrame(lane, self_, frame.kind, std::move(frame.head));
  }
  return true;
}

void MemberCalls::PassFrame(env::Lane to, NodeId from, uint8_t kind, std::string frame) {
  host_.On(to).executor().Post([other = shared_.all[to], from, kind, bytes = std::move(frame)] {
    other->links_.OnFrame(from, kind, bytes);
  });
}

void MemberCalls::Deliver() {
  for (const transport::Frame& frame : std::exchange(own_frames_, {}))
    links_.OnFrame(self_, frame.kind, frame.head);
}

}  // namespace cairn::sharding

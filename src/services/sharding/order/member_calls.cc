#include "src/services/sharding/order/member_calls.h"

#include <functional>
#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/env/lanes.h"

namespace cairn::sharding {

class MemberCalls::LaneCalls final : public Calls,
                                     private relay::Links::Maker,
                                     private transport::Sender {
 public:
  LaneCalls(MemberCalls& all, env::Executor& executor)
      : all_(all),
        lane_(executor.lane()),
        deliver_(executor, [this] { Deliver(); }),
        links_(executor, *this, kCallsFrame, *this),
        caller_(executor, all.host_, links_, all.labels_, all.call_sums_),
        callee_(executor, all.host_, all.groups_) {}

  void Call(const Target& target, std::string_view request, env::Time deadline,
            Done done) override {
    env::TakeOn(lane_, done);
    caller_.Call(target, request, deadline, std::move(done));
  }
  std::unique_ptr<Stream> Open(const Target& target, std::string_view request, env::Time deadline,
                               Stream::Receiver* receiver) override {
    env::Enter(lane_);
    auto stream = std::make_unique<StreamEnd>(lane_, receiver);
    const auto failed = [handle = stream->handle()](const Result<std::string_view>& opened) {
      if (!opened.ok() && *handle != nullptr) (*handle)->End(opened.status());
    };
    caller_.Call(target, request, deadline, failed, stream.get());
    return stream;
  }
  void Handle(GroupId group, CallKind kind, CallHandler handler) override {
    all_.groups_.at(group).calls.at(kind) = std::move(handler);
  }
  void HandleStream(GroupId group, CallKind kind, StreamHandler handler) override {
    all_.groups_.at(group).streams[kind] = std::move(handler);
  }

  relay::Links& links() { return links_; }
  Caller& caller() { return caller_; }
  Callee& callee() { return callee_; }

 private:
  using LinkPtr = std::unique_ptr<relay::Link>;

  LinkPtr MakeOutgoing(NodeId to, uint64_t id, relay::Link::SendFrame send) override {
    return ShareLimits(caller_.MakeLink(to, id, std::move(send)), id, to, kCallsFrame);
  }
  LinkPtr MakeIncoming(NodeId from, uint64_t id, relay::Link::SendFrame send) override {
    return ShareLimits(callee_.MakeLink(from, id, std::move(send)), id, from, kCallsFrame + 1);
  }
  LinkPtr ShareLimits(LinkPtr link, uint64_t id, NodeId peer, int kind) {
    if (LinkLabels::HasLabel(id)) link->Share((*all_.link_sums_.Lock())[{peer, kind}], lane_);
    return link;
  }

  bool Send(NodeId to, transport::Channel channel, transport::Frame frame) override {
    if (to != all_.self_) return all_.host_.sender().Send(to, channel, std::move(frame));
    LaneCalls& other = *all_.lanes_[all_.labels_.LaneOfFrame(frame.kind, frame.head)];
    if (&other == this) {
      own_frames_.push_back(std::move(frame));
      deliver_.Request();
    } else {
      all_.host_.lanes()[other.lane_]->Post(
          [&other, moved = std::move(frame)] { other.Take(moved); });
    }
    return true;
  }
  void Flush() override {}

  void Take(const transport::Frame& frame) { links_.OnFrame(all_.self_, frame.kind, frame.head); }
  void Deliver() {
    for (const transport::Frame& frame : std::exchange(own_frames_, {})) Take(frame);
  }

  MemberCalls& all_;
  const env::Lane lane_;
  std::vector<transport::Frame> own_frames_;
  env::TurnTask deliver_;
  relay::Links links_;
  Caller caller_;
  Callee callee_;
};

MemberCalls::MemberCalls(env::Executor& executor, member::HostView& host)
    : host_(host), self_(host.self()), labels_(host) {
  lanes_.push_back(std::make_unique<LaneCalls>(*this, executor));
  for (env::Executor* const lane : host.lanes().subspan(1))
    lanes_.push_back(std::make_unique<LaneCalls>(*this, *lane));
  host.SetFrameHandler(kCallsFrame, kCallsFrame + 1,
                       [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                         lanes_[env::CurrentLane()]->links().OnFrame(from, kind, payload.view());
                       });
  host.SetFrameRouter(kCallsFrame, kCallsFrame + 1,
                      std::bind_front(&LinkLabels::LaneOfFrame, labels_));
}

MemberCalls::~MemberCalls() { host_.SetFrameHandler(kCallsFrame, kCallsFrame + 1, nullptr); }

Calls& MemberCalls::On(env::Lane lane) { return *lanes_[lane]; }

void MemberCalls::OnOpened(member::GroupMember& group) {
  CHECK(group.lane() == host_.LaneOf(group.id()), "calls would not find this group");
  groups_[group.id()].member = &group;
}

void MemberCalls::OnClosing(GroupId group) {
  for (const auto& lane : lanes_) lane->callee().OnClosing(group);
  groups_.erase(group);
}

void MemberCalls::OnStoresChanged() {
  for (const auto& lane : lanes_) lane->caller().OnStoresChanged();
}

}  // namespace cairn::sharding

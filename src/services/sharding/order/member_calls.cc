#include "src/services/sharding/order/member_calls.h"

#include <utility>

#include "src/cluster/member/host_view.h"

namespace cairn::sharding {

MemberCalls::MemberCalls(env::Executor& executor, member::HostView& host)
    : host_(host),
      self_(host.self()),
      deliver_(executor,
               [this] {
                 for (const transport::Frame& frame : std::exchange(own_frames_, {}))
                   links_.OnFrame(self_, frame.kind, frame.head);
               }),
      links_(executor, *this, kCallsFrame, *this),
      caller_(executor, host, links_),
      callee_(executor, host) {
  host.SetFrameHandler(kCallsFrame, kCallsFrame + 1,
                       [this](NodeId from, uint8_t kind, const SharedBytes& payload) {
                         links_.OnFrame(from, kind, payload.view());
                       });
}

MemberCalls::~MemberCalls() { host_.SetFrameHandler(kCallsFrame, kCallsFrame + 1, nullptr); }

std::unique_ptr<Stream> MemberCalls::Open(const Target& target, std::string_view request,
                                          env::Time deadline, Stream::Receiver* receiver) {
  auto stream = std::make_unique<StreamEnd>(receiver);
  const auto failed = [handle = stream->handle()](const Result<std::string_view>& opened) {
    if (!opened.ok() && *handle != nullptr) (*handle)->End(opened.status());
  };
  caller_.Call(target, request, deadline, failed, stream.get());
  return stream;
}

bool MemberCalls::Send(NodeId to, transport::Channel channel, transport::Frame frame) {
  if (to != self_) return host_.sender().Send(to, channel, std::move(frame));
  own_frames_.push_back(std::move(frame));
  deliver_.Request();
  return true;
}

}  // namespace cairn::sharding

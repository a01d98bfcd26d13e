#include "src/cluster/member/loops/loop_sender.h"

#include <utility>

#include "src/net/transport/notice.h"
#include "src/net/transport/wire.h"

namespace cairn::member {
namespace {

constexpr env::Duration kPassAgainAfter = env::milliseconds(5);
constexpr int kMostPasses = 200;

}  // namespace

void PeerQueue::SetConnected(bool connected) {
  connected_ = connected;
  for (Channel& each : channels_) {
    each.again.Cancel();
    each.waiting.clear();
    each.full = false;
  }
}

void PeerQueue::Add(transport::Channel channel, transport::Frame frame) {
  if (!connected_) return;
  channels_[static_cast<size_t>(channel)].waiting.push_back(std::move(frame));
  if (!IsFull(channel)) Pass(channel, 0);
}

void PeerQueue::Pass(transport::Channel channel, int failures) {
  Channel& own = channels_[static_cast<size_t>(channel)];
  for (; !own.waiting.empty() && transport_.Offer(peer_, channel, own.waiting.front());
       failures = 0)
    own.waiting.pop_front();
  if (failures == kMostPasses) own.waiting.clear();
  if (own.full == own.waiting.empty()) own.full = !own.waiting.empty();
  if (own.full)
    own.again.After(kPassAgainAfter, [this, channel, failures] { Pass(channel, failures + 1); });
}

bool LoopSender::Send(NodeId to, transport::Channel channel, transport::Frame frame) {
  static const size_t kLargest = transport::Options().max_frame_bytes;
  const auto found = queues_.find(to);
  PeerQueue* const queue = found != queues_.end() ? found->second : nullptr;
  if (queue == nullptr || queue->IsFull(channel) || transport::PayloadBytes(frame) > kLargest) {
    if (!transport::IsNotice(frame.kind)) ++(*refused_.Lock())[to];
    return false;
  }
  main_.Post([queue, channel, moved = std::move(frame)]() mutable {
    queue->Add(channel, std::move(moved));
  });
  return true;
}

}  // namespace cairn::member

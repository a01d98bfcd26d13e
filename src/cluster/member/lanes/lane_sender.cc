#include "src/cluster/member/lanes/lane_sender.h"

#include <utility>

#include "src/env/lanes.h"
#include "src/net/transport/wire.h"

namespace cairn::member {
namespace {

constexpr env::Duration kPassAgainAfter = env::milliseconds(5);
constexpr int kMostPasses = 200;

}  // namespace

void LaneSender::SetConnected(NodeId peer, bool connected) {
  for (const auto channel : {transport::Channel::kControl, transport::Channel::kBulk}) {
    Way& way = ways_.try_emplace({peer, channel}, peer, channel).first->second;
    way.connected = connected;
    way.waiting.clear();
  }
}

bool LaneSender::Send(NodeId to, transport::Channel channel, transport::Frame frame) {
  const auto found = ways_.find({to, channel});
  Way* const way = found != ways_.end() && found->second.connected ? &found->second : nullptr;
  if (env::CurrentLane() == env::kMainLoop || env::RunsAlone()) {
    queue_.Drain();
    return (way == nullptr || !way->full) && transport_.Send(to, channel, std::move(frame));
  }
  static const size_t kLargest = transport::Options().max_frame_bytes;
  if (way == nullptr || way->full || transport::PayloadBytes(frame) > kLargest) return false;
  queue_.Add([this, way, moved = std::move(frame)]() mutable {
    if (!way->connected) return;
    way->waiting.push_back(std::move(moved));
    if (!way->full) Pass(*way, 0);
  });
  return true;
}

void LaneSender::Pass(Way& way, int failures) {
  for (; !way.waiting.empty() && transport_.Offer(way.to, way.channel, way.waiting.front());
       failures = 0) {
    way.waiting.pop_front();
  }
  if (failures == kMostPasses) way.waiting.clear();
  if (way.full != !way.waiting.empty()) way.full = !way.full;
  if (!way.full) return;
  env::Executor& io = queue_.executor();
  io.Schedule(io.Now() + kPassAgainAfter, [this, &way, failures] { Pass(way, failures + 1); });
}

void LaneSender::Flush() {
  if (env::CurrentLane() == env::kMainLoop) transport_.Flush();
}

}  // namespace cairn::member

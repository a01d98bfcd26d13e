#include "sim/lossy_link.h"

#include <optional>
#include <utility>

#include "src/raft/codec.h"
#include "src/replication/replica/commands/forward.h"

namespace cairn::sim {

bool LossyLink::Send(NodeId to, transport::Channel channel, transport::Frame frame) {
  if (!process_.alive()) return false;
  Listen(frame);
  Random& random = process_.random();
  if (random.Chance(faults_.lose)) return true;
  std::optional<transport::Frame> copy;
  if (random.Chance(faults_.duplicate)) copy = frame;
  bool taken = true;
  if (random.Chance(faults_.delay)) {
    Later(to, channel, std::move(frame));
  } else {
    taken = to_.Send(to, channel, std::move(frame));
  }
  // Callers rely on this: if the transport refuses a frame, no copy of it arrives either.
  if (copy.has_value() && taken) Later(to, channel, *std::move(copy));
  return taken;
}

void LossyLink::Later(NodeId to, transport::Channel channel, transport::Frame frame) {
  const auto delay = process_.random().Below(static_cast<uint64_t>(faults_.max_delay.count()) + 1);
  process_.Schedule(process_.Now() + env::Duration(delay),
                    lifetime_.Guard([this, to, channel, frame = std::move(frame)]() mutable {
                      to_.Send(to, channel, std::move(frame));
                    }));
}

void LossyLink::Listen(const transport::Frame& frame) {
  if (frame.kind != static_cast<uint8_t>(replica::FrameKind::kRaft)) return;
  std::string bytes = frame.head;
  for (const SharedBytes& piece : frame.body) bytes.append(piece.view());
  const auto decoded = raft::Decode(SharedBytes::Copy(bytes));
  CHECK(decoded.ok(), "a member sends what it cannot read: " + decoded.status().ToString());
  listener_(decoded->group, decoded->message);
}

}  // namespace cairn::sim

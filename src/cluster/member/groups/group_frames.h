// The frames about groups that no replica handles
// (docs/reference/formats/records.md#map-of-stores). Any of them may be lost.
#pragma once

#include <cstdint>
#include <initializer_list>
#include <optional>
#include <string_view>
#include <utility>

#include "src/base/types.h"
#include "src/base/wire.h"
#include "src/net/transport/transport.h"
#include "src/replication/replica/frame_kind.h"

namespace cairn::member {

// Their payloads are varints.
inline constexpr uint8_t kLeadsFrame = 32;       // how many stores the sender leads: LeaderSpread
inline constexpr uint8_t kPrioritizeFrame = 33;  // group: UrgentGroups
inline constexpr uint8_t kDrainedFrame = 34;     // group, generation: Mover

inline void SendNumbers(transport::Sender& sender, NodeId to, uint8_t kind,
                        std::initializer_list<uint64_t> numbers) {
  transport::Frame frame{kind, {}, {}};
  WireWriter writer(&frame.head);
  for (const uint64_t number : numbers) writer.Varint(number);
  sender.Send(to, transport::Channel::kControl, std::move(frame));
}

// The group that a frame is for. Nothing if it is malformed, or of a kind that names none.
inline std::optional<GroupId> GroupOfFrame(uint8_t kind, std::string_view payload) {
  using replica::FrameKind;
  if (FrameKind{kind} > FrameKind::kConfRefused && kind != kDrainedFrame) return std::nullopt;
  WireReader reader(payload);
  if (FrameKind{kind} == FrameKind::kRaft) reader.U8();  // the kind of message
  const GroupId group(reader.Varint());
  return reader.ok() ? std::optional(group) : std::nullopt;
}

}  // namespace cairn::member

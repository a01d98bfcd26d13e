// Notices: frames that only inform, so a member may drop them. They are sent like other frames, but
// only to programs that know notices. For older ones Send returns false, and counts no lost frame.
#pragma once

#include <cstdint>

namespace cairn::transport {

// The version of connections that notices came with.
inline constexpr uint16_t kNoticesVersion = 2;

inline constexpr uint8_t kVitalsNotice = 128;  // src/cluster/monitor
// src/cluster/membership/majority_clock.h
inline constexpr uint8_t kClockQuestionNotice = 129, kClockAnswerNotice = 130;
inline constexpr uint8_t kNearlyFullNotice = 131;  // src/cluster/member/disk_room.h
inline constexpr uint8_t kLogNotice = 132;         // src/operations/status/raft_view.h
inline constexpr uint8_t kAddressesNotice = 133;   // src/cluster/member/peer_addresses.h

constexpr bool IsNotice(uint8_t kind) { return kind >= 128; }

}  // namespace cairn::transport

// The frames of the data port, and their fields (docs/reference/formats/wire.md#data-port).
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/base/wire.h"
#include "src/objects/chain/node_client.h"
#include "src/objects/chain/port.h"
#include "src/objects/extent_fields.h"

namespace cairn::objects {

inline constexpr uint32_t kPortVersion = 1;
inline constexpr size_t kFrameHeadBytes = 16;
inline constexpr size_t kMaxFieldBytes = size_t{1} << 20;
// Longer fields take several frames. They may have this much, and a status in front.
inline constexpr size_t kMaxMessageBytes = size_t{8} << 20;
inline constexpr size_t kMaxHandshakeBytes = 128;
inline constexpr size_t kNonceBytes = 32;
inline constexpr uint32_t kMaxFrameBlocks = 128;
inline constexpr size_t kMaxChainLength = 3;

enum class FrameType : uint16_t {
  kHello = 1,
  kChallenge = 2,
  kProof = 3,
  kOpen = 4,
  kAppend = 5,
  kDurable = 6,
  kWaiting = 7,
  kBroken = 8,
  kAnswer = 9,
  kPing = 10,
  kRead = 11,
  kReport = 12,
  kList = 13,
  kPunch = 14,
  kDelete = 15,
  kPull = 16,
  kMore = 17,
  kVerify = 18,
  kFill = 19,
  // From here on, calls are for DataNode::Serve. These are the store's (src/objects/remote).
  kVisit = 32,
  kCatalogRead = 33,
  kPropose = 34,
  kAskLeader = 35,
  kInspect = 36,
  kPermit = 37,
  kReadInput = 38,   // the port's own
  kFillBlocks = 43,  // likewise, as are the next three
  kExpect = 44,
  kPush = 45,
  kMake = 46,
  // The port's own.
  kRebuild = 47,
  // Services take numbers from 48 on.
};

struct FrameHead {
  uint32_t field_bytes = 0;
  uint32_t call = 0;
  uint16_t blocks = 0;
  FrameType type{};
};

constexpr size_t BytesOf(uint32_t blocks) { return size_t{blocks} * kBlockBytes; }
constexpr uint32_t BlocksIn(size_t bytes) { return static_cast<uint32_t>(bytes / kBlockBytes); }

// Adds all of a frame but its blocks to `to`.
void AppendFrame(FrameType type, uint32_t call, std::string_view fields, uint32_t blocks,
                 std::string* to);
// `frame` has at least kFrameHeadBytes. Nothing is checked.
FrameHead ParseFrameHead(std::string_view frame);
// `frame` is a head and its fields.
bool HasRightChecksum(std::string_view frame);

enum class Prover { kClient, kServer };
std::string Proof(const PortKey& key, Prover prover, std::string_view client_nonce,
                  std::string_view server_nonce);

void Fields(auto& io, Is<DiskReport> auto& v) {
  io(v.disk, v.total_bytes, v.free_bytes, v.stalled, v.damaged, v.errors);
}

// On this port, all numbers have a fixed width.
std::string EncodeFields(const auto&... values) { return codec::Encode(codec::Fixed(values)...); }
// Whether `bytes` are exactly such values.
[[nodiscard]] bool DecodeFields(std::string_view bytes, auto*... values) {
  return codec::Decode(bytes, codec::Fixed(*values)...);
}

}  // namespace cairn::objects

// The frames of the data port, and their fields (docs/reference/formats/data-port.md).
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
#include "src/objects/extent.h"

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
  // From here on, calls are for DataNode::Serve. These are the store's (src/objects/remote).
  kVisit = 32,
  kCatalogRead = 33,
  kPropose = 34,
  kAskLeader = 35,
  kInspect = 36,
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

namespace field {

void Put(WireWriter& out, bool value);
void Put(WireWriter& out, uint32_t value);
void Put(WireWriter& out, uint64_t value);
void Put(WireWriter& out, const std::string& value);
void Put(WireWriter& out, DiskId value);
void Put(WireWriter& out, const ExtentId& value);
void Put(WireWriter& out, const CopyId& value);
void Put(WireWriter& out, const BlockRange& value);
void Put(WireWriter& out, const Place& value);
void Put(WireWriter& out, const Status& value);
void Put(WireWriter& out, const DiskReport& value);
template <class T>
void Put(WireWriter& out, const std::vector<T>& list) {
  out.Varint(list.size());
  for (const T& element : list) Put(out, element);
}

// Each returns whether the value is there, and is valid.
bool Get(WireReader& in, bool* value);
bool Get(WireReader& in, uint32_t* value);
bool Get(WireReader& in, uint64_t* value);
bool Get(WireReader& in, std::string* value);
bool Get(WireReader& in, DiskId* value);
bool Get(WireReader& in, ExtentId* value);
bool Get(WireReader& in, CopyId* value);
bool Get(WireReader& in, BlockRange* value);
bool Get(WireReader& in, Place* value);
bool Get(WireReader& in, Status* value);
bool Get(WireReader& in, DiskReport* value);
template <class T>
bool Get(WireReader& in, std::vector<T>* list) {
  for (uint64_t count = in.Varint(); count > 0; --count) {
    if (!Get(in, &list->emplace_back())) return false;
  }
  return in.ok();
}

}  // namespace field

template <class... T>
std::string EncodeFields(const T&... values) {
  std::string bytes;
  WireWriter out(&bytes);
  (field::Put(out, values), ...);
  return bytes;
}

// Whether `bytes` are exactly such values.
template <class... T>
[[nodiscard]] bool DecodeFields(std::string_view bytes, T*... values) {
  WireReader in(bytes);
  return (field::Get(in, values) && ...) && in.done();
}

}  // namespace cairn::objects

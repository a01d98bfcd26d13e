// The encoding of docs/reference/formats/wire.md#peers: hello, answer and frame headers. The
// readers extract them from a stream, however it is split into pieces.
#pragma once

#include <array>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/status.h"
#include "src/base/types.h"
#include "src/net/transport/gate.h"
#include "src/net/transport/transport.h"

namespace cairn::transport {

inline constexpr uint16_t kMinVersion = 1;
inline constexpr uint16_t kMaxVersion = 2;
inline constexpr size_t kMaxHandshakeBody = 1024;
inline constexpr size_t kMaxNameBytes = 255;
inline constexpr size_t kMaxReasonBytes = 512;

enum class Verdict : uint8_t {
  kAccepted = 0,
  kNoCommonVersion = 1,
  kMalformed = 2,
  kWrongCluster = 3,
  kWrongNode = 4,
  kUnknownNode = 5,
  kOldFormats = 6,
  kRemovedNode = 7,
  kNoClusterYet = 8,
  kWrongLineage = 9,
};

// A hello with this channel asks who is in the cluster. Anyone may send it.
inline constexpr uint8_t kIntroductionChannel = 2;

struct VersionRange {
  uint16_t lowest = kMinVersion;
  uint16_t highest = kMaxVersion;
};

struct Hello {
  VersionRange versions;
  ClusterId cluster;
  NodeId from;
  NodeId to;
  uint8_t channel = 0;
  std::string name;
  FormatRange formats;
  // Where the sender can be reached: as many URLs as fit.
  std::vector<std::string> urls = {};
  std::optional<Lineage> lineage = {};
};

struct Answer {
  VersionRange versions;
  Verdict verdict = Verdict::kAccepted;
  uint16_t version = 0;
  ClusterId cluster;
  NodeId node;
  std::string reason;
  uint32_t highest_format = 1;  // 0: the answer names none
  std::optional<Lineage> lineage = {};
};

// The reasons for two verdicts, in the acceptor's words. The dialler makes them again with its own
// advice, because the acceptor may be another kind of program.
std::string WrongClusterReason(ClusterId acceptor, ClusterId dialler, const Advice& advice);
std::string WrongNodeReason(NodeId acceptor, NodeId sought, const Advice& advice);

std::string EncodeHello(const Hello& hello);
std::string EncodeAnswer(const Answer& answer);

// Collects one hello or one answer. The prelude, which is checked first, limits the size of the
// rest.
class HandshakeReader {
 public:
  enum class Kind { kHello, kAnswer };
  explicit HandshakeReader(Kind kind) : kind_(kind) {}
  // Takes the bytes that it needs from the front of `bytes`. Returns true once everything has
  // arrived, and an error as soon as the data cannot be valid.
  Result<bool> Take(std::string_view* bytes);
  // Decodes what was collected. Call these only after Take returned true. They always read the
  // versions. They return false if the body is too short, which is normal for a hello of another
  // version.
  bool DecodeHello(Hello* hello) const;
  bool DecodeAnswer(Answer* answer) const;

 private:
  Kind kind_;
  std::string collected_;
};

enum class FrameClass : uint8_t { kMessage = 0, kPing = 1, kPong = 2, kLineage = 3 };

inline constexpr size_t kFrameHeaderBytes = 24;
using FrameHeader = std::array<char, kFrameHeaderBytes>;

// `number` counts the frames of a connection from 0.
FrameHeader EncodeFrameHeader(FrameClass frame_class, const Frame& frame, size_t payload_bytes,
                              uint64_t number);
size_t PayloadBytes(const Frame& frame);

struct ReceivedFrame {
  FrameClass frame_class = FrameClass::kMessage;
  uint8_t kind = 0;
  SharedBytes payload;
};

// Extracts frames from a connection. A payload is copied once, from the stream's buffer to its
// final place. That is a slice of an arena for a small payload, and a separate block for a large
// one.
class FrameReader {
 public:
  explicit FrameReader(size_t max_frame_bytes) : max_frame_bytes_(max_frame_bytes) {}
  // Takes bytes from the front of `bytes`, up to the end of one frame. True: `frame` is complete
  // and valid, and `bytes` may hold more. False: all bytes are taken and the frame continues.
  // Error: the connection is damaged and cannot continue.
  Result<bool> Take(std::string_view* bytes, ReceivedFrame* frame);

 private:
  Status ParseHeader();

  const size_t max_frame_bytes_;
  BytesArena arena_;
  FrameHeader header_;
  size_t header_have_ = 0;
  uint64_t number_ = 0;  // of the current frame
  // From the header, once that is complete.
  FrameClass frame_class_ = FrameClass::kMessage;
  uint8_t kind_ = 0;
  uint64_t payload_checksum_ = 0;
  char* payload_at_ = nullptr;  // where the next byte goes
  size_t payload_left_ = 0;
  SharedBytes payload_;
};

// The payload of pings and pongs.
struct Ping {
  uint64_t number = 0;
  uint64_t sent_nanos = 0;
};
Frame EncodePing(const Ping& ping);
bool DecodePing(std::string_view payload, Ping* ping);

}  // namespace cairn::transport

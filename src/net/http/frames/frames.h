// HTTP/2's frames (RFC 9113, sections 4 and 6), for the server and the client. Nothing here knows
// the state of a stream, or flow control.
#pragma once

#include <cstddef>
#include <cstdint>
#include <initializer_list>
#include <string>
#include <string_view>
#include <utility>

namespace cairn::http::h2 {

inline constexpr std::string_view kPreface = "PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
inline constexpr size_t kFrameHeadBytes = 9;
// The largest payload that we take, and that every peer takes.
inline constexpr size_t kMaxFrame = 16384;
inline constexpr uint32_t kDefaultWindow = 65535;
inline constexpr int64_t kMaxWindow = INT32_MAX;

enum class Type : uint8_t {
  kData = 0,
  kHeaders = 1,
  kPriority = 2,
  kReset = 3,
  kSettings = 4,
  kPushPromise = 5,
  kPing = 6,
  kGoaway = 7,
  kWindowUpdate = 8,
  kContinuation = 9,
};
inline constexpr uint8_t kEndStream = 1, kAck = 1, kEndHeaders = 4, kPadded = 8, kHasPriority = 32;

enum class Error : uint32_t {
  kNone = 0,
  kProtocol = 1,
  kInternal = 2,
  kFlowControl = 3,
  kStreamClosed = 5,
  kFrameSize = 6,
  kRefusedStream = 7,
  kCancel = 8,
  kCompression = 9,
  kEnhanceYourCalm = 11,
};

enum class Setting : uint16_t {
  kHeaderTableSize = 1,
  kEnablePush = 2,
  kMaxConcurrentStreams = 3,
  kInitialWindowSize = 4,
  kMaxFrameSize = 5,
  kMaxHeaderListSize = 6,
  kNoPriorities = 9,
};

struct FrameHead {
  size_t size = 0;  // of the payload
  Type type = Type::kData;
  uint8_t flags = 0;
  uint32_t stream = 0;  // 0: the connection

  static FrameHead Read(const char* from);
  void Write(char* to) const;
  bool has(uint8_t flag) const { return (flags & flag) != 0; }
};

// ---- Writing.

void AppendHead(const FrameHead& head, std::string& out);
void AppendFrame(Type type, uint8_t flags, uint32_t stream, std::string_view payload,
                 std::string& out);
void AppendSettings(std::initializer_list<std::pair<Setting, uint32_t>> settings, std::string& out);
void AppendReset(uint32_t stream, Error error, std::string& out);
void AppendWindowUpdate(uint32_t stream, size_t bytes, std::string& out);
void AppendGoaway(uint32_t last_stream, Error error, std::string_view text, std::string& out);
// Append a header block of any size between these two. The first returns `begin` for the second.
size_t BeginHeaders(std::string& out);
void EndHeaders(size_t begin, uint32_t stream, bool end_stream, std::string& out);

// Cuts the peer's bytes into frames, checks their form, and joins the pieces of header blocks.
class FrameReader {
 public:
  // An error that a function returns ends the connection. Views are valid only during the call.
  class Listener {
   public:
    // A frame may come in pieces. `counted` is the size for flow control, which includes padding.
    virtual Error OnDataFrame(uint32_t id, std::string_view data, size_t counted,
                              bool end_stream) = 0;
    virtual Error OnHeaderBlock(uint32_t id, std::string_view block, bool end_stream) = 0;
    virtual Error OnReset(uint32_t id, uint32_t error) = 0;
    // The value is within the range of its setting.
    virtual void OnSetting(Setting setting, uint32_t value) = 0;
    virtual Error OnEndOfSettings(bool ack) = 0;
    virtual Error OnPing(std::string_view payload, bool ack) = 0;
    virtual void OnGoaway(uint32_t last_stream, uint32_t error, std::string_view text) = 0;
    virtual Error OnWindowUpdate(uint32_t id, uint32_t bytes) = 0;

   protected:
    ~Listener() = default;
  };

  // A header block with more CONTINUATION frames than `max_continuations` is a flood.
  FrameReader(Listener& listener, size_t max_continuations)
      : listener_(listener), max_continuations_(max_continuations) {}

  // Takes what follows kPreface. Do not call it again after an error.
  Error Read(std::string_view bytes);
  // Whether a header block has begun, but not ended.
  bool within_headers() const;
  // What it keeps of that block. Besides, it keeps at most one frame.
  size_t block_bytes() const { return block_.size(); }

 private:
  // These remove what they have read from `bytes`.
  Error ReadFrame(std::string_view& bytes);
  Error ReadData(std::string_view& bytes);
  // Whether `size` bytes have come. They are then in `whole`, and copied only if they came in pieces.
  bool Collect(size_t size, std::string_view& bytes, std::string_view* whole);
  Error CheckHead() const;
  Error OnFrame(std::string_view payload);
  Error OnHeaders(std::string_view payload);
  Error OnContinuation(std::string_view payload);
  Error OnSettings(std::string_view payload);

  Listener& listener_;
  const size_t max_continuations_;
  bool greeted_ = false;  // by the first SETTINGS
  bool has_head_ = false;
  FrameHead head_;        // for DATA, the size is what has not come yet
  std::string partial_;   // of a head or a payload
  FrameHead block_head_;  // of an incomplete header block; stream 0: there is none
  std::string block_;
  size_t continuations_ = 0;
};

}  // namespace cairn::http::h2

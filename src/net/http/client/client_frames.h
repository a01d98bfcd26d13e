// HTTP/2's frames as GrpcClient writes and reads them (RFC 9113, section 6). These classes know
// nothing about calls or flow control.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/env/env.h"

namespace cairn::http {

// The ids of SETTINGS that the client sends or obeys.
enum class Setting : uint16_t {
  kHeaderTableSize = 1,
  kEnablePush = 2,
  kMaxConcurrentStreams = 3,
  kInitialWindowSize = 4,
  kMaxFrameSize = 5,
};

inline constexpr uint32_t kDefaultWindow = 65535;
inline constexpr size_t kDefaultMaxFrame = 16384;

// Collects frames in one buffer, and writes it once at the end of the turn.
class ClientFrameWriter {
 public:
  // Begins with the preface, which gives the server these windows.
  ClientFrameWriter(env::Executor& executor, uint32_t stream_window, uint32_t connection_window);

  // Writes to `stream` until it is full. Call it again when it is writable. Null stops all writing.
  void WriteTo(env::Stream* stream);

  // `append_block` appends the header block to its argument. Returns the size of the block.
  size_t Headers(uint32_t stream, absl::FunctionRef<void(std::string&)> append_block);
  void Data(uint32_t stream, std::string_view bytes, bool end_stream);
  // One DATA frame with a gRPC message and its prefix. It ends the stream.
  void LastMessage(uint32_t stream, std::string_view message);
  void Cancel(uint32_t stream);
  // Stream 0 is the connection.
  void WindowUpdate(uint32_t stream, uint32_t bytes);
  void SettingsAck();
  void PingAck(std::string_view payload);

 private:
  void Append(uint8_t type, uint8_t flags, uint32_t stream, std::string_view payload);
  void RequestFlush() {
    if (writable_ != nullptr) flush_.Request();
  }
  void Flush();

  env::Stream* writable_ = nullptr;
  std::string out_;
  size_t written_ = 0;  // of out_
  env::TurnTask flush_;
};

// Cuts the server's bytes into frames, checks their form, and joins the pieces of header blocks.
class ClientFrameReader {
 public:
  // A function that returns false has found a violation of the protocol.
  class Listener {
   public:
    virtual bool WasOpened(uint32_t stream) const = 0;
    // `counted` is the size for flow control, which includes padding.
    virtual void OnDataFrame(uint32_t stream, std::string_view data, uint32_t counted,
                             bool end_stream) = 0;
    virtual bool OnHeaderBlock(uint32_t stream, std::string_view block, bool end_stream) = 0;
    virtual void OnReset(uint32_t stream, uint32_t error) = 0;
    virtual bool OnSetting(Setting id, uint32_t value) = 0;
    virtual void OnEndOfSettings() = 0;
    virtual void OnPing(std::string_view payload) = 0;
    virtual void OnGoaway(uint32_t last_stream, uint32_t error, std::string_view text) = 0;
    virtual bool OnWindowUpdate(uint32_t stream, uint32_t bytes) = 0;

   protected:
    ~Listener() = default;
  };

  explicit ClientFrameReader(Listener& listener) : listener_(listener) {}
  // False if the server has violated the protocol.
  bool Read(std::string_view bytes);

 private:
  bool OnFrame(std::string_view frame);
  bool OnHeaders(uint8_t flags, uint32_t stream, std::string_view payload);
  bool OnContinuation(uint8_t flags, uint32_t stream, std::string_view payload);
  bool OnSettings(uint8_t flags, std::string_view payload);

  Listener& listener_;
  std::string partial_;  // an incomplete frame
  // An incomplete header block.
  struct Block {
    uint32_t stream = 0;  // 0: no block is in progress
    bool end_stream = false;
    std::string bytes;
  } block_;
};

}  // namespace cairn::http

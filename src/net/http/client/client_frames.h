// ClientFrameWriter: collects GrpcClient's frames in one buffer, and writes it at the end of the turn.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/env/env.h"
#include "src/net/http/frames/frames.h"

namespace cairn::http {

class ClientFrameWriter {
 public:
  // Begins with the preface, which gives the server these windows.
  ClientFrameWriter(env::Executor& executor, uint32_t stream_window, uint32_t connection_window);

  // Writes to `stream` until it is full. Call it again when it is writable. Null stops all writing.
  void WriteTo(env::Stream* stream);

  // Append whole frames to the result.
  std::string& Output() {
    RequestFlush();
    return out_;
  }
  // One DATA frame with a gRPC message and its prefix. It ends the stream.
  void LastMessage(uint32_t stream, std::string_view message);
  void Cancel(uint32_t stream) { h2::AppendReset(stream, h2::Error::kCancel, Output()); }
  void WindowUpdate(uint32_t stream, size_t bytes) {
    h2::AppendWindowUpdate(stream, bytes, Output());
  }

 private:
  void RequestFlush() {
    if (writable_ != nullptr) flush_.Request();
  }
  void Flush();

  env::Stream* writable_ = nullptr;
  std::string out_;
  size_t written_ = 0;  // of out_
  env::TurnTask flush_;
};

}  // namespace cairn::http

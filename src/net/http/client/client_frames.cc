#include "src/net/http/client/client_frames.h"

#include "src/net/http/grpc.h"

namespace cairn::http {

ClientFrameWriter::ClientFrameWriter(env::Executor& executor, uint32_t stream_window,
                                     uint32_t connection_window)
    : out_(h2::kPreface), flush_(executor, [this] { Flush(); }) {
  h2::AppendSettings(
      {{h2::Setting::kEnablePush, 0}, {h2::Setting::kInitialWindowSize, stream_window}}, out_);
  WindowUpdate(0, connection_window - h2::kDefaultWindow);
}

void ClientFrameWriter::WriteTo(env::Stream* stream) {
  writable_ = stream;
  RequestFlush();
}

void ClientFrameWriter::LastMessage(uint32_t stream, std::string_view message) {
  char head[h2::kFrameHeadBytes + kGrpcPrefixBytes];
  h2::FrameHead{kGrpcPrefixBytes + message.size(), h2::Type::kData, h2::kEndStream, stream}.Write(
      head);
  WriteGrpcPrefix(head + h2::kFrameHeadBytes, static_cast<uint32_t>(message.size()));
  Output().append(head, sizeof head).append(message);
}

void ClientFrameWriter::Flush() {
  const std::string_view rest = std::string_view(out_).substr(written_);
  if (writable_ == nullptr || rest.empty()) return;
  written_ += writable_->Write({&rest, 1});
  if (written_ < out_.size()) writable_ = nullptr;
  if (written_ > out_.size() / 2) {
    out_.erase(0, written_);
    written_ = 0;
  }
}

}  // namespace cairn::http

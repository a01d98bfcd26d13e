// Http2Output: the unsent answers of one connection, with their budget. They wait in their stream's
// queue, and are copied once, into the connection's output, when flow control permits.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/net/http/connection.h"
#include "src/net/http/frames/hpack.h"
#include "src/net/http/http2/http2_stream.h"
#include "src/net/http/http2/http2_wire.h"

namespace cairn::http {

class Http2Output {
 public:
  Http2Output(Connection& connection, Http2Wire& wire)
      : connection_(connection), server_(connection.server()), wire_(wire) {}

  // ---- Data. A message gets a gRPC prefix unless it is `raw`.

  void Queue(Http2Stream& stream, std::string message, bool raw);
  // Like Session::SendJoined.
  void QueueJoined(Http2Stream& stream, std::span<const std::string_view> pieces, size_t size);
  void Drop(Http2Stream& stream);

  // ---- Headers.

  // Lets the queued data of a gRPC call go out, after the headers if it is the first.
  void PushGrpc(Http2Stream& stream);
  // `length` is -1 if it is unknown.
  void SubmitHttpHeaders(Http2Stream& stream, int status, std::string_view type, int64_t length);
  void SetTableLimit(uint32_t bytes) { encoder_.SetTableLimit(bytes); }

  // ---- Sending.

  // Appends the frames of one turn. True if they end or reset the stream.
  bool Write(Http2Stream& stream, std::string& out);
  // The calls that wait for OnDrained and whose queues have emptied.
  std::vector<CallRef> TakeDrained() { return std::exchange(drained_, {}); }
  // How much of the stream's answer the client would take now.
  size_t WindowOf(const Http2Stream& stream) const {
    return connection_.unwritten() ? 0 : wire_.SendWindow(stream);
  }
  // Tells the main loop, if this is a connection loop.
  void ReportSent(const Http2Stream& stream, size_t bytes);
  // Whether the client has taken none of the stream's unsent data for this long.
  bool Stalled(const Http2Stream& stream, env::Duration time) const;

 private:
  void Charge(Http2Stream& stream, size_t size);
  void AppendGrpcHeaders(std::string& out);
  void WriteHeaders(Http2Stream& stream, std::string& out);
  void WriteData(Http2Stream& stream, size_t size, std::string& out);
  void WriteTrailers(Http2Stream& stream, std::string& out);

  Connection& connection_;
  const ServerContext& server_;
  Http2Wire& wire_;
  env::Time progress_;  // when any stream last sent data
  h2::HpackEncoder encoder_;
  h2::HpackEncoder::Slot grpc_type_, grpc_ok_;
  std::vector<CallRef> drained_;
};

}  // namespace cairn::http

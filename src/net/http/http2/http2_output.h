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
#include "src/net/http/http2/http2_backlog.h"
#include "src/net/http/http2/http2_stream.h"
#include "src/net/http/http2/http2_wire.h"

namespace cairn::http {

class Http2Output {
 public:
  Http2Output(Connection& connection, Http2Wire& wire)
      : connection_(connection), server_(connection.server()), wire_(wire), backlog_(server_) {}

  // ---- Data. A message gets a gRPC prefix unless it is `raw`.

  // False, and nothing is queued, if the budgets do not allow it.
  bool Queue(Http2Stream& stream, std::string message, bool raw);
  // Like StreamCall::TrySend.
  bool QueuePieces(Http2Stream& stream, std::span<const std::string_view> pieces,
                   size_t max_unsent);
  // Ignores the budgets, for short data that the client must get.
  void QueueAnyway(Http2Stream& stream, std::string message, bool raw);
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
  // Returns the connection window for received bytes, unless too many answers are unsent.
  void Credit(size_t bytes);

  size_t backlog() const { return backlog_.bytes(); }
  env::Time NextTimer() const { return backlog_.NextTimer(); }
  // False if the client has read nothing for too long.
  bool OnTimer(env::Time now) { return backlog_.OnTimer(now); }

 private:
  bool TakeBudget(size_t size);
  // For data that is already charged.
  void Enqueue(Http2Stream& stream, std::string&& message, bool raw);
  void AppendGrpcHeaders(std::string& out);
  void WriteHeaders(Http2Stream& stream, std::string& out);
  void WriteData(Http2Stream& stream, size_t size, std::string& out);
  void WriteTrailers(Http2Stream& stream, std::string& out);

  Connection& connection_;
  const ServerContext& server_;
  Http2Wire& wire_;
  AnswerBacklog backlog_;
  size_t withheld_bytes_ = 0;  // window not returned yet, because too many answers are unsent
  h2::HpackEncoder encoder_;
  h2::HpackEncoder::Slot grpc_type_, grpc_ok_;
  std::vector<CallRef> drained_;
};

}  // namespace cairn::http

// Http2Answers: the ways in which a call on an HTTP/2 connection is answered or fails. It moves a
// stream to `answered`, and counts the outcome. It has no state of its own.
#pragma once

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "src/net/http/connection.h"
#include "src/net/http/http2/http2_input.h"
#include "src/net/http/http2/http2_output.h"
#include "src/net/http/http2/http2_stream.h"
#include "src/net/http/http2/http2_wire.h"

namespace cairn::http {

class Http2Answers {
 public:
  Http2Answers(ServerContext& server, Room::Client& client, Http2Wire& wire, Http2Input& input,
               Http2Output& output)
      : server_(server), client_(client), wire_(wire), input_(input), output_(output) {}

  // ---- For handlers, as in UnaryCall, StreamCall and HttpCall. The stream is not answered yet.

  void Reply(Http2Stream& stream, std::string&& message);
  void Begin(Http2Stream& stream, uint64_t size, bool wrote);
  size_t SendPiece(Http2Stream& stream, std::string&& piece);
  void Send(Http2Stream& stream, std::string&& message);
  void SendJoined(Http2Stream& stream, std::span<const std::string_view> pieces, size_t size);
  // The trailers are sent after the queued data. Within a message, it resets the stream instead.
  void Finish(Http2Stream& stream, const Status& status);
  void Abort(Http2Stream& stream, const Status& status);
  void HttpReply(Http2Stream& stream, int status, std::string_view type, std::string&& body);
  void HttpBegin(Http2Stream& stream, int status, std::string_view type);
  size_t HttpSend(Http2Stream& stream, std::string&& piece);
  void HttpEnd(Http2Stream& stream);
  void HttpBreak(Http2Stream& stream);

  // ---- The server ends a call. What the client still sends is dropped.

  void FailCall(Http2Stream& stream, const Status& status);
  // Like FailCall, when the client has caused it. A streaming handler is notified.
  void CancelCall(Http2Stream& stream, const Status& status);
  // Takes the memory of a stream that its client does not read. It may be answered already.
  void EndStalled(Http2Stream& stream);
  // Answers with plain text, or breaks off an answer that has already started.
  void FailHttp(Http2Stream& stream, int status, std::string_view text);
  // Ends a stream whose request is malformed (RFC 9113, section 8.1.1).
  void RejectMalformed(Http2Stream& stream);
  // Nothing of the request was processed, so the client may retry it.
  void RefuseStream(Http2Stream& stream);
  // Frees what a closed stream holds. A gRPC call without an answer counts as cancelled.
  void OnClosed(Http2Stream& stream);

 private:
  // Drops the unsent data and resets the stream. The call counts as ended with `code`.
  void BreakOff(Http2Stream& stream, StatusCode code, h2::Error error);
  void SimpleHttpAnswer(Http2Stream& stream, int status, std::string_view text);
  void DropData(Http2Stream& stream);
  void CountHandled(Http2Stream& stream, StatusCode code);
  // Marks the answer as complete. Its maker is destroyed in a later turn.
  void MarkAnswered(Http2Stream& stream);

  ServerContext& server_;
  Room::Client& client_;
  Http2Wire& wire_;
  Http2Input& input_;
  Http2Output& output_;
};

}  // namespace cairn::http

// Http2Dispatcher: finds the handler for a request on an HTTP/2 connection, and calls it. A request
// that its client has given up already reaches no handler.
#pragma once

#include <optional>
#include <span>
#include <string>
#include <string_view>

#include "src/net/http/connection.h"
#include "src/net/http/http2/http2_answers.h"
#include "src/net/http/http2/http2_input.h"
#include "src/net/http/http2/http2_resets.h"
#include "src/net/http/http2/http2_stream.h"
#include "src/net/http/http2/http2_wire.h"

namespace cairn::http {

class Http2Dispatcher {
 public:
  Http2Dispatcher(Connection& connection, const StreamTable& streams, const Http2Wire& wire,
                  Http2Input& input, Http2Answers& answers)
      : connection_(connection),
        server_(connection.server()),
        streams_(streams),
        wire_(wire),
        input_(input),
        answers_(answers) {}

  // Must see the bytes of each read before they are parsed.
  void LookAhead(std::string_view bytes);
  // Decides by its headers what kind of request this is. Streaming calls and uploads begin here.
  void Route(Http2Stream& stream);
  // The messages come without their gRPC prefix.
  void DispatchUnary(Http2Stream& stream, std::string_view message);
  void DispatchStreaming(Http2Stream& stream, std::string_view message);
  // `body` is what has arrived of an HTTP request. Only some handlers get it before it is whole.
  void DispatchBody(Http2Stream& stream, std::string_view body, bool whole);
  void EndUpload(Http2Stream& stream);
  // Like Session::HandOver.
  bool HandOver(Http2Stream& stream);

 private:
  void StartGrpc(Http2Stream& stream);
  // Such a stream is closed in a moment, by its reset or with the connection.
  bool IsAbandoned(const Http2Stream& stream) const {
    return client_has_left_ || resets_.Has(stream.id());
  }
  // The same, and the message may have waited. A farewell right before a client's end is not late.
  bool IsLate(const Http2Stream& stream) const;
  // Answers a request that no handler will see.
  void Refuse(Http2Stream& stream, int status, std::string_view text);
  void CallHttpHandler(Http2Stream& stream, std::string_view body, bool whole);
  void CountMessage(const Http2Stream& stream);
  std::span<const std::string> MetadataOf(const Http2Stream& stream) const;
  CallInfo InfoOf(const Http2Stream& stream) const;

  const Connection& connection_;
  ServerContext& server_;
  const StreamTable& streams_;
  const Http2Wire& wire_;
  Http2Input& input_;
  Http2Answers& answers_;
  Http2Resets resets_;
  bool client_has_left_ = false;
  // The last two turns with a read. What comes now was sent after the earlier one.
  std::optional<env::Time> last_read_, earlier_read_;
};

}  // namespace cairn::http

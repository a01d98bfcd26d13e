// Http2Dispatcher: finds the handler for a request on an HTTP/2 connection, and calls it. It has no
// state of its own.
#pragma once

#include <span>
#include <string>
#include <string_view>

#include "src/net/http/connection.h"
#include "src/net/http/http2_answers.h"
#include "src/net/http/http2_input.h"
#include "src/net/http/http2_stream.h"
#include "src/net/http/http2_wire.h"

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

  // Decides by its headers what kind of request this is. Streaming calls and uploads begin here.
  void Route(Http2Stream& stream);
  // The messages come without their gRPC prefix.
  void DispatchUnary(Http2Stream& stream, std::string_view message);
  void DispatchStreaming(Http2Stream& stream, std::string_view message);
  // `body` is what has arrived of an HTTP request. Only some handlers get it before it is whole.
  void DispatchBody(Http2Stream& stream, std::string_view body, bool whole);
  // Like Session::HandOver.
  bool HandOver(Http2Stream& stream);

 private:
  void StartGrpc(Http2Stream& stream);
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
};

}  // namespace cairn::http

// Http2Wire: the nghttp2 connection, with its pings and its drain. Every frame is submitted here.
// It knows nothing about calls.
#pragma once

#include <nghttp2/nghttp2.h>

#include <cstdint>
#include <span>
#include <string>
#include <string_view>

#include "src/net/http/connection.h"
#include "src/net/http/http2/http2_pings.h"
#include "src/net/http/http2/http2_stream.h"

namespace cairn::http {

class Http2Wire {
 public:
  // Only nghttp2 uses these.
  struct Setup {
    const nghttp2_session_callbacks* callbacks;
    const nghttp2_option* option;
    nghttp2_data_source_read_callback read_answer;  // its source is the Http2Stream
    void* user_data;
  };

  Http2Wire(Connection& connection, const Setup& setup);
  Http2Wire(const Http2Wire&) = delete;
  Http2Wire& operator=(const Http2Wire&) = delete;
  ~Http2Wire() { nghttp2_session_del(session_); }

  // ---- The connection. Receive and Fill run the callbacks.

  // False if the connection must be closed.
  bool Receive(std::string_view bytes);
  void Fill(std::string& out, size_t limit);
  bool wants_write() const { return nghttp2_session_want_write(session_) != 0; }
  bool finished(bool has_streams) const;
  env::Time last_receive() const { return keepalive_.last_receive(); }
  env::Time NextTimer() const;
  // False if the client has not answered our ping in time.
  bool OnTimer(env::Time now);

  void OnPing(bool has_streams);
  void OnPingAck();
  // Call this when the client gets data.
  void ForgivePings() { ping_strikes_.Clear(); }

  void StartDrain();
  bool draining() const { return drain_ != Drain::kNone; }
  // After the final GOAWAY, the client sends later requests to another server. That includes those
  // already on their way here, which nghttp2 accepts until the GOAWAY is sent.
  bool takes_requests() const { return !failed_ && drain_ != Drain::kFinal; }

  // ---- Streams.

  void Bind(int32_t id, Http2Stream* stream) {
    nghttp2_session_set_stream_user_data(session_, id, stream);
  }
  Http2Stream* StreamOf(int32_t id) const {
    return static_cast<Http2Stream*>(nghttp2_session_get_stream_user_data(session_, id));
  }
  void Respond(Http2Stream& stream, std::span<const nghttp2_nv> fields, bool body_follows);
  void Resume(int32_t id) { Submit(nghttp2_session_resume_data(session_, id)); }
  void SubmitTrailers(int32_t id, std::span<const nghttp2_nv> fields) {
    Submit(nghttp2_submit_trailer(session_, id, fields.data(), fields.size()));
  }
  void Reset(int32_t id, nghttp2_error_code code) {
    Submit(nghttp2_submit_rst_stream(session_, NGHTTP2_FLAG_NONE, id, code));
  }
  // Whether the last frame of the answer is sent.
  bool answer_sent(int32_t id) const {
    return nghttp2_session_get_stream_local_close(session_, id) == 1;
  }

  // ---- Flow control.

  void SetWindow(int32_t id, size_t size);
  // nghttp2 combines these: it sends a WINDOW_UPDATE when half of the window is used.
  void ConsumeStream(int32_t id, size_t bytes) {
    nghttp2_session_consume_stream(session_, id, bytes);
  }
  void ConsumeConnection(size_t bytes) { nghttp2_session_consume_connection(session_, bytes); }
  // Returns the used window of a stream now, except for `kept` bytes, unless that is very little.
  void ReturnWindow(int32_t id, size_t kept);

 private:
  enum class Drain : uint8_t {
    kNone,
    kAnnounced,  // by the first GOAWAY; new requests are still served
    kFinal,      // the second GOAWAY has named the last request
  };

  void Submit(int result);
  void SendFinalGoaway();

  Connection& connection_;
  const ServerContext& server_;
  const nghttp2_data_source_read_callback read_answer_;
  nghttp2_session* session_ = nullptr;
  bool failed_ = false;
  Keepalive keepalive_;
  PingStrikes ping_strikes_;
  Drain drain_ = Drain::kNone;
  env::Time drain_started_;
};

}  // namespace cairn::http

// Http2Wire: what HTTP/2 keeps for a whole connection: settings, windows, pings, the drain, and
// whose turn it is to send. It knows nothing about calls.
#pragma once

#include <boost/intrusive/list.hpp>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/net/http/connection.h"
#include "src/net/http/frames/frames.h"
#include "src/net/http/http2/http2_pings.h"
#include "src/net/http/http2/http2_stream.h"

namespace cairn::http {

class Http2Wire {
 public:
  explicit Http2Wire(Connection& connection);

  // ---- The connection.

  void OnReceive() { keepalive_.OnReceive(server_.env.executor.Now()); }
  env::Time last_receive() const { return keepalive_.last_receive(); }
  // Sends a GOAWAY. Nothing more may be read.
  void Fail(h2::Error error, std::string_view text = {});
  bool failed() const { return drain_ == Drain::kFailed; }
  bool finished(bool has_streams) const;
  env::Time NextTimer() const;
  // False if the client has not answered our ping in time.
  bool OnTimer(env::Time now);

  h2::Error OnEndOfSettings(bool ack);
  h2::Error OnPing(std::string_view payload, bool ack, bool has_streams);
  // Call this when the client gets data.
  void ForgivePings() { ping_strikes_.Clear(); }
  void OnGoaway() { client_leaves_ = true; }
  void StartDrain();
  // Call this when no stream is open. It asks a client of a server that stops whether it has read
  // everything.
  void MaybeAskForReceipt(std::string& out);

  // ---- Streams.

  // All streams above this one are idle.
  uint32_t last_stream() const { return last_stream_; }
  // False after the final GOAWAY: the client will send this request to another server.
  bool Accept(uint32_t id);
  // Drops the stream's unsent frames and ignores further ones. It closes when its turn comes.
  void Reset(Http2Stream& stream, h2::Error error);
  // For a stream that is not open.
  void Reset(uint32_t id, h2::Error error);
  // Whether the client may not know yet that this closed stream is closed.
  bool MayBeReset(uint32_t id) const { return id <= last_reset_; }
  // The client has reset an open stream, or has made us do it.
  void CountReset();

  // ---- Sending. Streams take turns, with at most one DATA frame each.

  // Call this when the stream has something new to send.
  void Schedule(Http2Stream& stream);
  // Appends the frames that need no turn, and returns the stream whose turn it is, if any.
  Http2Stream* NextTurn(std::string& out);
  // How many of its queued bytes the stream must send now. The rest gets another turn.
  size_t TakeSendWindow(Http2Stream& stream);
  size_t SendWindow(const Http2Stream& stream) const;
  h2::Error OnConnectionWindow(uint32_t bytes);
  // False if the window has overflowed.
  bool OnStreamWindow(Http2Stream& stream, uint32_t bytes);
  // All streams then need OnStreamWindow, with 0.
  void SetInitialWindow(uint32_t bytes) { initial_send_window_ = bytes; }

  // ---- Receiving.

  // These two are false if the client has sent more than it may.
  bool UseConnectionWindow(size_t bytes);
  bool UseStreamWindow(Http2Stream& stream, size_t bytes) const;
  // A window never shrinks.
  void WidenWindow(Http2Stream& stream, size_t size);
  // These send a WINDOW_UPDATE when half of the window is consumed.
  void ConsumeStream(Http2Stream& stream, size_t bytes) {
    Consume(stream.id(), stream.wire.window, bytes);
  }
  void ConsumeConnection(size_t bytes) { Consume(0, window_, bytes); }
  // Returns the used window of a stream now, except for `kept` bytes, unless that is very little.
  void ReturnWindow(Http2Stream& stream, size_t kept);

 private:
  enum class Drain : uint8_t {
    kNone,
    kAnnounced,  // by the first GOAWAY; new requests are still served
    kFinal,      // the second GOAWAY has named the last request
    kFailed,     // and the open requests are not awaited
  };
  enum class Receipt : uint8_t { kNone, kDue, kAwaited };
  using Turns = boost::intrusive::list<Http2Stream, boost::intrusive::constant_time_size<false>>;

  // What is appended to the result is sent at the end of the turn.
  std::string& Control();
  h2::Error Acknowledge(h2::Type type, std::string_view payload);
  void SendPing();
  void SendFinalGoaway(h2::Error error = h2::Error::kNone, std::string_view text = {});
  void Consume(uint32_t id, ReceiveWindow& window, size_t bytes);
  void Return(uint32_t id, ReceiveWindow& window, size_t bytes);

  Connection& connection_;
  const ServerContext& server_;
  // It cannot grow for long, because a connection with unwritten output does not read.
  std::string control_;
  uint32_t unsent_acks_ = 0;
  Turns ready_;
  Turns
      starved_;  // these wait for the connection's window; one that waits for its own is in no list
  int64_t send_window_ = h2::kDefaultWindow;
  int64_t initial_send_window_ = h2::kDefaultWindow;
  ReceiveWindow window_;
  bool settings_acked_ = false;

  uint32_t last_stream_ = 0, last_accepted_ = 0, last_reset_ = 0;
  env::Time resets_paid_;  // when the client's resets will be forgotten
  Keepalive keepalive_;
  PingStrikes ping_strikes_;
  Drain drain_ = Drain::kNone;
  Receipt receipt_ = Receipt::kNone;
  env::Time drain_started_;
  bool client_leaves_ = false;
};

}  // namespace cairn::http

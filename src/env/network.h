// Network: ordered byte streams between processes, with events on the executor's loop. In posix/ a
// Stream is TCP or a unix socket; in sim/ it is a pair of queues. src/net/tls wraps either of them.
//
// A stream has no buffer beyond the kernel's. Received data is passed to the handler in a buffer
// that the whole loop shares. Data that does not fit into the socket stays with the caller. So an
// idle connection needs no buffer memory, and each protocol sets its own limits.
//
// All calls and events happen on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <memory>
#include <span>
#include <string>
#include <string_view>

#include "src/base/status.h"

namespace cairn::env {

// An address to listen on or connect to: "host:port" (IPv4, [IPv6] or a name) or
// "unix:/path/of/socket".
struct Address {
  std::string text;
  friend bool operator==(const Address&, const Address&) = default;
};

class StreamHandler {
 public:
  virtual ~StreamHandler() = default;
  // A stream from Connect is now open. Never called for an accepted stream, which is open from the
  // start.
  virtual void OnConnected() {}
  // Received bytes, in order. They are valid only during the call. The handler may destroy the
  // stream in this call.
  virtual void OnData(std::string_view bytes) = 0;
  // Where the handler would copy the next bytes to, if it knows that. The stream may then receive
  // them right there, and OnData gets a view of this memory.
  virtual std::span<char> NextBuffer() { return {}; }
  // There is room again after a Write that did not take everything.
  virtual void OnWritable() = 0;
  // The peer closed normally (Ok), or the connection failed or could not be established (an error).
  // This is the last event of a stream. It is not called if the owner destroys the stream.
  virtual void OnClosed(const Status& why) = 0;
};

class Stream {
 public:
  // Closes immediately. Data that Write has accepted is still sent if the system can. No events
  // follow.
  virtual ~Stream() = default;
  // From now on events go to `handler`, which must outlive the stream. Nothing is read before this.
  virtual void Start(StreamHandler* handler) = 0;
  // Takes as many bytes as the socket has room for and returns their number, which may be 0. If
  // that was not everything, OnWritable follows once. A broken stream takes and drops everything,
  // and OnClosed follows, so callers have no error to handle here.
  virtual size_t Write(std::span<const std::string_view> pieces) = 0;
  // Pauses or resumes OnData. While it is paused, the peer's window fills up (backpressure).
  virtual void SetReading(bool on) = 0;
  // "127.0.0.1:2379", for logs.
  virtual std::string PeerName() const = 0;
  // The common name in the peer's certificate. Empty if there is none, or if it was not verified.
  virtual std::string PeerCommonName() const { return {}; }
  // The whole subject likewise, as in RFC 2253: "CN=app,O=Example".
  virtual std::string PeerSubject() const { return {}; }
  virtual bool IsEncrypted() const { return false; }
  // Whether the peer is known to send no more, although OnData may still bring what it has sent. It
  // has left, or has only closed its half. Cheap enough to ask for each request.
  virtual bool PeerHasClosed() const { return false; }
};

class Listener {
 public:
  virtual ~Listener() = default;  // stops listening; accepted streams stay open
  // The address in use. A port 0 is replaced by the port that the system chose.
  virtual Address BoundTo() const = 0;
};

class Network {
 public:
  using AcceptHandler = absl::AnyInvocable<void(std::unique_ptr<Stream>)>;
  virtual ~Network() = default;
  // Fails if the address is invalid or in use. The message contains the address and the reason.
  virtual Result<std::unique_ptr<Listener>> Listen(const Address& address,
                                                   AcceptHandler accept) = 0;
  // Starts to connect immediately. OnConnected or OnClosed reports the result, after Start was
  // called.
  virtual std::unique_ptr<Stream> Connect(const Address& address) = 0;
};

}  // namespace cairn::env

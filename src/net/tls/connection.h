// Connection: TLS over one stream of another network. The Stream that users get only refers to it,
// because it may outlive that: what was accepted is still sent, and then close_notify.
//
// OpenSSL reads directly from the buffer in which bytes arrive, and seals into one that all
// connections of a network share. A connection has memory of its own only for what the network
// did not take yet, and for what a paused reader has not taken yet.
#pragma once

#include <array>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/env/env.h"
#include "src/env/timer.h"
#include "src/net/tls/context.h"
#include "src/net/tls/review.h"

namespace cairn::tls {

class Connection;

// What the connections of one network share.
class Shared {
 public:
  Shared(env::Executor& e, Credentials& credentials, uint64_t key_bytes);
  Shared(const Shared&) = delete;
  Shared& operator=(const Shared&) = delete;
  ~Shared();

  // Takes a closed connection, which may still be on the stack or have bytes to send.
  void Bury(std::unique_ptr<Connection> connection);
  void RequestBurial() { bury_.Request(); }
  // Whether one more connection may stay until the other side closes it.
  bool MayWaitForClose() const;

  // Handshakes cost up to a millisecond each. They take part of a turn only, so that the loop's
  // other work does not wait when hundreds of clients connect at the same time.
  bool MayShakeHands();
  void ShookHands(env::Duration took) { spent_ += took; }

  env::Executor& executor;
  Review review;
  std::array<char, 16 << 10> joined;  // small pieces that go into one record
  std::string sealed;                 // on its way to the network
  std::array<char, 64 << 10> opened;  // on its way to a handler
  const uint64_t bytes_per_key;       // then TLS 1.3 renews its keys
  size_t pending_bytes = 0;           // the memory of all that the network has not taken yet

 private:
  std::vector<std::unique_ptr<Connection>> closing_;
  env::TurnTask bury_;
  env::Time turn_;
  env::Duration spent_{0};  // in this turn
};

class Connection final : private env::StreamHandler {
 public:
  // Gets the result of an accepted connection's handshake, once. Cancelled: the other side closed it
  // without a byte. May Close the connection.
  using Greeted = absl::AnyInvocable<void(const Status& result)>;

  // `host` is whom a dialled connection wants to reach.
  Connection(Shared& shared, std::shared_ptr<const Context> context,
             std::unique_ptr<env::Stream> stream, Role role, const std::string& host = "");
  Connection(const Connection&) = delete;
  Connection& operator=(const Connection&) = delete;
  ~Connection() override;

  void Accept(Greeted greeted);
  const Refusal& refusal() const { return refusal_; }
  Role role() const { return role_; }
  // Ends an open connection if `current` does not trust the other side. The handler hears of it in a
  // later turn, and gets no more data.
  bool MaybeDistrust(const Context& current);

  // As in env::Stream.
  void Start(env::StreamHandler* handler);
  size_t Write(std::span<const std::string_view> pieces);
  void SetReading(bool on);
  std::string PeerName() const { return peer_name_; }
  std::string PeerCommonName() const { return Context::CommonName(ssl_.get()); }
  // Null if the other side has shown none.
  const X509* PeerCertificate() const { return SSL_get0_peer_certificate(ssl_.get()); }
  std::string PeerSubject() const { return Context::Subject(ssl_.get()); }
  bool PeerHasClosed() const;

  // No events follow. The owner must give the connection to Shared::Bury.
  void Close();
  // Everything is sent, or never will be.
  bool done() const { return stream_ == nullptr; }

 private:
  enum class State : uint8_t { kHandshake, kOpen, kEnded, kClosing };

  void OnConnected() override { Use({}); }
  void OnData(std::string_view bytes) override;
  void OnWritable() override;
  void OnClosed(const Status& why) override;

  // OpenSSL's way to the network.
  static const BIO_METHOD* Method();
  static int ReadSealed(BIO* bio, char* into, int size);
  static int WriteSealed(BIO* bio, const char* bytes, int size);

  // Advances as far as `bytes` reach, and keeps what is left of them.
  void Use(std::string_view bytes);
  void ShakeHands();
  void FinishHandshake(const Status& result);
  void ReadRecords();
  // Reads until the buffer is full or no whole record is left. Returns OpenSSL's reason.
  int OpenRecords(std::span<char> buffer, size_t* size);
  // Calls Use with what was kept, in a turn of its own.
  void Later();
  void UpdateReading();
  bool Seal(std::string_view bytes);
  void Flush();
  void SendPending();
  void CountPending();
  void DropPending();
  Status WhyBroken();
  // The last event.
  void End(const Status& why);

  Shared& shared_;
  const std::shared_ptr<const Context> context_;
  const Role role_;
  const std::string peer_name_;
  std::unique_ptr<env::Stream> stream_;  // null when closed
  Refusal refusal_;
  SslPtr ssl_;
  std::optional<Review::Place>
      reviewed_;  // from a handshake with a checked certificate until Close
  State state_ = State::kHandshake;
  env::StreamHandler* handler_ = nullptr;
  Greeted greeted_;
  std::string_view input_;              // received and not used yet, during Use
  std::string unread_;                  // the same between calls
  std::string pending_;                 // sealed, but the network had no room
  size_t counted_bytes_ = 0;            // of its memory, in Shared::pending_bytes
  size_t drained_bytes_ = 0;            // of it, since Write last took something
  env::Timer timer_{shared_.executor};  // for Later, then for the end of closing
  Status broken_;                       // why the connection ended, until the handler is told
  uint64_t sealed_bytes_ = 0;           // since the last key update
  bool using_ = false;                  // Use is on the stack
  bool more_ = false;                   // stopped before all that arrived was delivered
  bool reading_ = true;                 // the user wants data
  bool stream_reading_ = true;
  bool wants_writable_ = false;
  bool heard_ = false;    // something has arrived
  bool plain_ = false;    // what arrived first was not TLS
  bool refused_ = false;  // the handshake failed, and the client has yet to read why
};

}  // namespace cairn::tls

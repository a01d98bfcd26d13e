// The streams at both ends of a bridge, and the pipe in its middle. As with any stream, a handler
// may destroy them in each event.
#pragma once

#include <absl/functional/any_invocable.h>

#include <array>
#include <cstddef>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>

#include "src/net/bridge/bridges.h"

namespace cairn::bridge {

inline constexpr size_t kMostTargetBytes = 255;
// A request with this in place of an address asks for an echo.
inline constexpr std::string_view kEchoTarget = "echo";
// A probe sends this much at a time, which is more than a jumbo frame holds.
inline constexpr size_t kRoundBytes = 10'000;

// A stream whose handler can change, and that keeps what the socket does not take.
class Socket final : private env::StreamHandler {
 public:
  explicit Socket(std::unique_ptr<env::Stream> stream) : stream_(std::move(stream)) {}

  env::Stream& stream() const { return *stream_; }
  void Start(env::StreamHandler* handler);
  // If bytes are left unsent, OnWritable follows once all have gone.
  void Send(std::string_view bytes);
  size_t unsent_bytes() const { return unsent_.size(); }

 private:
  void OnConnected() override { handler_->OnConnected(); }
  void OnData(std::string_view bytes) override { handler_->OnData(bytes); }
  std::span<char> NextBuffer() override { return handler_->NextBuffer(); }
  void OnWritable() override;
  void OnClosed(const Status& why) override { handler_->OnClosed(why); }

  const std::unique_ptr<env::Stream> stream_;
  env::StreamHandler* handler_ = nullptr;
  std::string unsent_;
};

// Passes everything on, until it has given up its socket.
class Wrapped : public env::Stream, protected env::StreamHandler {
 public:
  void Start(env::StreamHandler* handler) override;
  size_t Write(std::span<const std::string_view> pieces) override;
  void SetReading(bool on) override;
  std::string PeerName() const override { return Ask(&Stream::PeerName); }
  std::string PeerCommonName() const override { return Ask(&Stream::PeerCommonName); }
  std::string PeerSubject() const override { return Ask(&Stream::PeerSubject); }
  bool IsEncrypted() const override { return Ask(&Stream::IsEncrypted); }
  bool PeerHasClosed() const override { return Ask(&Stream::PeerHasClosed); }

 protected:
  Wrapped(std::unique_ptr<env::Stream> stream, PortKind kind)
      : socket_(std::make_unique<Socket>(std::move(stream))), kind_(kind) {}
  std::span<char> NextBuffer() override {
    return passing_ ? handler_->NextBuffer() : std::span<char>();
  }
  void OnWritable() override;

  std::unique_ptr<Socket> socket_;
  const PortKind kind_;
  env::StreamHandler* handler_ = nullptr;
  bool passing_ = false;  // the bytes are the handler's by now
  std::string first_;     // those that have come before

 private:
  template <class T>
  T Ask(T (Stream::*question)() const) const {
    return socket_ != nullptr ? (socket_->stream().*question)() : T();
  }
};

// Its owner gets it at once, so the owner's limits on strangers hold. If it turns out to be a probe
// or a request for a bridge or an echo, it ends with Cancelled.
class Accepted final : public Wrapped {
 public:
  using Asked =
      absl::AnyInvocable<void(std::unique_ptr<Socket>, PortKind, const env::Address& target)>;
  // It is in `all` while it exists.
  Accepted(std::unique_ptr<env::Stream> stream, PortKind kind, std::list<Accepted*>& all,
           Asked asked)
      : Wrapped(std::move(stream), kind),
        all_(all),
        place_(all.insert(all.end(), this)),
        asked_(std::move(asked)) {}
  ~Accepted() override { all_.erase(place_); }

 private:
  void OnData(std::string_view bytes) override;
  void OnClosed(const Status& why) override;

  std::list<Accepted*>& all_;
  const std::list<Accepted*>::iterator place_;
  Asked asked_;
  bool answered_ = false;
};

// With a `target`, it sends that request, and counts as connected once the answer has come.
class Dialled : public Wrapped {
 public:
  Dialled(std::unique_ptr<env::Stream> stream, PortKind kind, std::optional<std::string> target);

  // Whether the far end has sent anything.
  bool heard() const { return heard_; }
  bool ended() const { return ended_; }
  void Abort(std::string why);

 protected:
  void OnData(std::string_view bytes) override;

 private:
  void OnConnected() override;
  void OnClosed(const Status& why) override;

  const std::optional<std::string> target_;
  bool heard_ = false, ended_ = false;
};

// Answers a request for an echo, and then returns all bytes. It holds at most one round.
class Echo final : private env::StreamHandler {
 public:
  Echo(std::unique_ptr<Socket> socket, PortKind kind);

  bool closed() const { return socket_ == nullptr; }
  // Closes it if the caller was silent during `timeout` calls.
  void Tick(int timeout);

 private:
  void OnData(std::string_view bytes) override;
  void OnWritable() override {}
  void OnClosed(const Status&) override { socket_.reset(); }

  std::unique_ptr<Socket> socket_;
  int silent_ticks_ = 0;
};

// Joins a caller with its target. No byte of the caller passes before the target has shown itself
// to be a port of the same kind. Each direction holds at most one read.
class Pipe {
 public:
  // `to` is being connected. `held_bytes` is the sum over all pipes.
  Pipe(std::unique_ptr<Socket> from, std::unique_ptr<env::Stream> to, PortKind kind,
       size_t& held_bytes);
  Pipe(const Pipe&) = delete;
  Pipe& operator=(const Pipe&) = delete;
  ~Pipe() { Close(); }

  bool closed() const { return sides_[0].socket == nullptr && sides_[1].socket == nullptr; }
  // Closes a pipe that has waited for one side during `timeout` calls.
  void Tick(int timeout);

 private:
  struct Side final : env::StreamHandler {
    void OnConnected() override;
    void OnData(std::string_view bytes) override;
    void OnWritable() override;
    void OnClosed(const Status& why) override;
    void Count();

    Pipe* pipe = nullptr;
    Side* other = nullptr;
    std::unique_ptr<Socket> socket;
    size_t counted = 0;
  };
  void Close();

  const PortKind kind_;
  size_t& held_bytes_;
  std::array<Side, 2> sides_;
  bool joined_ = false;
  int waited_ticks_ = 0;
};

}  // namespace cairn::bridge

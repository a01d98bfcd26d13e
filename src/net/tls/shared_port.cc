#include "src/net/tls/shared_port.h"

#include <map>
#include <optional>
#include <string>
#include <utility>

#include "src/env/timer.h"

namespace cairn::tls {
namespace {

constexpr char kHandshakeRecord = 22;

// Reads the first bytes of a stream, and later delivers them as if they had just arrived.
class PeekedStream final : public env::Stream, private env::StreamHandler {
 public:
  // Gets nothing if the stream ends without a byte. It may destroy the stream.
  using Seen = absl::AnyInvocable<void(std::optional<char>)>;

  PeekedStream(env::Executor& executor, std::unique_ptr<env::Stream> inner, Seen seen)
      : executor_(executor), inner_(std::move(inner)), seen_(std::move(seen)) {
    inner_->Start(this);
  }

  void Start(env::StreamHandler* handler) override {
    handler_ = handler;
    DeliverLater();
  }
  size_t Write(std::span<const std::string_view> pieces) override { return inner_->Write(pieces); }
  void SetReading(bool on) override {
    reading_ = on;
    if (first_.empty()) return inner_->SetReading(on);
    DeliverLater();
  }
  std::string PeerName() const override { return inner_->PeerName(); }
  bool PeerHasClosed() const override { return inner_->PeerHasClosed(); }

 private:
  void OnData(std::string_view bytes) override {
    if (!seen_) return handler_->OnData(bytes);
    if (bytes.empty()) return;
    first_ = bytes;
    inner_->SetReading(false);
    std::exchange(seen_, nullptr)(bytes[0]);
  }
  void OnWritable() override {
    if (handler_ != nullptr) handler_->OnWritable();
  }
  void OnClosed(const Status& why) override {
    if (seen_) return std::exchange(seen_, nullptr)(std::nullopt);
    end_ = why;
    DeliverLater();
  }

  void DeliverLater() {
    timer_.Cancel();
    if (handler_ != nullptr) timer_.Soon([this] { Deliver(); });
  }
  // One event at a time, because the handler may destroy the stream.
  void Deliver() {
    if (reading_ && !first_.empty()) {
      if (end_) {
        DeliverLater();
      } else {
        inner_->SetReading(true);
      }
      handler_->OnData(std::exchange(first_, {}));
    } else if (end_ && (first_.empty() || !end_->ok())) {
      first_.clear();
      handler_->OnClosed(*std::exchange(end_, std::nullopt));
    }
  }

  env::Executor& executor_;
  const std::unique_ptr<env::Stream> inner_;
  Seen seen_;  // null once it has run
  env::StreamHandler* handler_ = nullptr;
  bool reading_ = true;
  // These wait to be delivered.
  std::string first_;
  std::optional<Status> end_;
  env::Timer timer_{executor_};
};

class SharedPortListener final : public env::Listener {
 public:
  SharedPortListener(env::Executor& executor, const Limits& limits, SharedPortHandlers handlers)
      : executor_(executor),
        limits_(limits),
        handlers_(std::make_shared<SharedPortHandlers>(std::move(handlers))) {}
  ~SharedPortListener() override {
    while (!silent_.empty()) Take(silent_.begin()->first);
  }

  Status Listen(env::Network& network, const env::Address& address) {
    auto inner = network.Listen(
        address, [this](std::unique_ptr<env::Stream> stream) { Peek(std::move(stream)); });
    if (!inner.ok()) return inner.status();
    inner_ = *std::move(inner);
    return OkStatus();
  }
  env::Address BoundTo() const override { return inner_->BoundTo(); }

 private:
  struct Silent {
    explicit Silent(env::Executor& executor) : timeout(executor) {}

    std::unique_ptr<env::Stream> stream;
    env::Timer timeout;
  };

  void Peek(std::unique_ptr<env::Stream> stream) {
    if (silent_.size() >= limits_.handshakes) Take(silent_.begin()->first);
    const uint64_t id = ++last_id_;
    Silent& silent = silent_.try_emplace(id, executor_).first->second;
    silent.stream = std::make_unique<PeekedStream>(
        executor_, std::move(stream), [this, id](std::optional<char> first) { Pass(id, first); });
    silent.timeout.After(limits_.handshake_timeout, [this, id] { Take(id); });
  }

  void Pass(uint64_t id, std::optional<char> first) {
    std::unique_ptr<env::Stream> stream = Take(id);
    if (!first) return;
    const auto handlers = handlers_;  // a handler may destroy the listener
    (*first == kHandshakeRecord ? handlers->tls : handlers->plain)(std::move(stream));
  }

  std::unique_ptr<env::Stream> Take(uint64_t id) {
    return std::move(silent_.extract(id).mapped().stream);
  }

  env::Executor& executor_;
  const Limits limits_;
  const std::shared_ptr<SharedPortHandlers> handlers_;
  std::unique_ptr<env::Listener> inner_;
  std::map<uint64_t, Silent> silent_;  // the oldest first
  uint64_t last_id_ = 0;
};

}  // namespace

Result<std::unique_ptr<env::Listener>> ListenOnSharedPort(env::Executor& executor,
                                                          env::Network& network,
                                                          const env::Address& address,
                                                          const Limits& limits,
                                                          SharedPortHandlers handlers) {
  auto listener = std::make_unique<SharedPortListener>(executor, limits, std::move(handlers));
  if (Status s = listener->Listen(network, address); !s.ok()) return s;
  return std::unique_ptr<env::Listener>(std::move(listener));
}

}  // namespace cairn::tls

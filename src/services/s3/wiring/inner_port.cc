#include "src/services/s3/wiring/inner_port.h"

#include <utility>

#include "src/env/timer.h"

namespace cairn::s3 {

Result<std::unique_ptr<env::Listener>> InnerPort::Listen(const env::Address& address,
                                                         AcceptHandler accept) {
  const auto shared = std::make_shared<AcceptHandler>(std::move(accept));
  accept_ = shared;
  return outer_.Listen(
      address, [shared](std::unique_ptr<env::Stream> stream) { (*shared)(std::move(stream)); });
}

void InnerPort::Accept(std::unique_ptr<env::Stream> stream) const {
  if (const auto accept = accept_.lock()) (*accept)(std::move(stream));
}

// Each side learns of the other in a turn of its own, as over a socket.
struct InnerRequest::Wire : std::enable_shared_from_this<Wire> {
  explicit Wire(env::Executor& its_executor) : executor(its_executor) {}

  bool sender_may_go_on() const { return outcome || (unsent.empty() && !last); }
  void End(Result<ClientAnswer> how) {
    if (!outcome) outcome = std::move(how);
    StepLater();
  }
  void StepLater() {
    if (!std::exchange(due, true)) executor.Post([self = shared_from_this()] { self->Step(); });
  }
  void Step() {
    constexpr size_t kBytesOfARead = 64 << 10;
    due = false;
    if (outcome && gateway != nullptr) std::exchange(gateway, nullptr)->OnClosed(OkStatus());
    if (gateway != nullptr && reading && !unsent.empty()) {
      const std::string_view piece = unsent.substr(0, kBytesOfARead);
      unsent.remove_prefix(piece.size());
      gateway->OnData(piece);
      return StepLater();
    }
    if (!sender_may_go_on() || wake == nullptr) return;
    unsent = {};
    std::string().swap(bytes);
    std::exchange(wake, nullptr)();
  }

  env::Executor& executor;
  env::StreamHandler* gateway = nullptr;
  std::string bytes;
  std::string_view unsent;  // the end of `bytes`
  bool last = false, reading = true, due = false;
  env::Task wake;
  AnswerReader reader;
  std::optional<Result<ClientAnswer>> outcome;
};

class InnerRequest::GatewayEnd final : public env::Stream {
 public:
  GatewayEnd(std::shared_ptr<Wire> wire, std::string peer, bool encrypted)
      : wire_(std::move(wire)), peer_(std::move(peer)), encrypted_(encrypted) {}
  ~GatewayEnd() override {
    wire_->gateway = nullptr;
    wire_->End(Status(StatusCode::kUnavailable, "this member's gateway stops or is overloaded"));
  }

  void Start(env::StreamHandler* handler) override { wire_->gateway = handler; }
  size_t Write(std::span<const std::string_view> pieces) override {
    size_t size = 0;
    for (const std::string_view piece : pieces) {
      wire_->reader.Feed(piece);
      size += piece.size();
    }
    if (wire_->reader.done()) wire_->End(wire_->reader.answer());
    return size;
  }
  void SetReading(bool on) override {
    wire_->reading = on;
    if (on) wire_->StepLater();
  }
  std::string PeerName() const override { return peer_; }
  bool IsEncrypted() const override { return encrypted_; }

 private:
  const std::shared_ptr<Wire> wire_;
  const std::string peer_;
  const bool encrypted_;
};

InnerRequest::InnerRequest(const InnerPort& port, std::string peer, bool encrypted)
    : wire_(std::make_shared<Wire>(port.executor())) {
  port.Accept(std::make_unique<GatewayEnd>(wire_, std::move(peer), encrypted));
}

InnerRequest::~InnerRequest() { wire_->End(Status(StatusCode::kCancelled, "nobody waits")); }

env::Routine<> InnerRequest::Send(std::string bytes, bool last) {
  constexpr env::Duration kTimeout = env::seconds(50);  // the page waits for 60 s
  Wire& wire = *wire_;
  wire.bytes = std::move(bytes);
  wire.unsent = wire.bytes;
  wire.last = last;
  const env::Future<> woken;
  wire.wake = woken.Setter();
  env::Timer timeout(wire.executor);
  timeout.After(kTimeout, woken.Setter());
  wire.StepLater();
  co_await woken;
  if (!wire.sender_may_go_on())
    wire.End(Status(StatusCode::kUnavailable, "this member's gateway has not answered in time"));
}

const std::optional<Result<ClientAnswer>>& InnerRequest::outcome() const { return wire_->outcome; }

}  // namespace cairn::s3

#include "src/objects/chain/caller.h"

#include <absl/container/btree_map.h>

#include "src/objects/chain/channel.h"
#include "src/objects/chain/ticker.h"

namespace cairn::objects {

// One connection, and the calls that wait on it.
class Caller::Line final : private Channel::Handler {
 public:
  Line(Caller& caller, const env::Address& address)
      : caller_(caller),
        channel_(caller.port_, *this, address),
        ticker_(caller.port_.executor, [this] { return Tick(); }) {}

  bool ended() const { return channel_.closed(); }

  void Call(FrameType type, std::string_view fields, OnReply done, SharedBytes blocks) {
    if (calls_.empty()) silent_ticks_ = 0;
    if (++last_call_ == kPingCall) ++last_call_;
    const bool pulls =
        type == FrameType::kPull || type == FrameType::kRebuild || type == FrameType::kMake;
    const uint64_t deadline = pulls ? UINT64_MAX : ticks_ + kHungTicks;
    calls_.emplace(last_call_, Waiting{std::move(done), deadline, type == FrameType::kPropose});
    channel_.Send(type, last_call_, fields, std::move(blocks));
    ticker_.Start();
  }

 private:
  static constexpr uint32_t kPingCall = 0;
  static constexpr uint32_t kTicksPerPing = 10;

  struct Waiting {
    OnReply done;
    uint64_t deadline;  // in ticks_
    bool proposes;
  };

  // No call leaves before the handshake.
  void Fail(Waiting& call, const Status& why) {
    const bool unknown = call.proposes && channel_.trusted();
    caller_.Finish(std::move(call.done),
                   unknown ? Status::OutcomeUnknown(StatusCode::kUnavailable, why.message()) : why);
  }

  bool OnFrame(const FrameHead& head, std::string_view fields, SharedBytes blocks) override {
    WireReader in(fields);
    Status status;
    if (head.type != FrameType::kAnswer || !codec::Read(in, status)) return false;
    const auto call = calls_.find(head.call);
    if (call == calls_.end()) return true;
    OnReply done = std::move(call->second.done);
    calls_.erase(call);
    if (status.ok()) {
      caller_.Finish(std::move(done), Reply{std::string(in.rest()), std::move(blocks)});
    } else {
      caller_.Finish(std::move(done), std::move(status));
    }
    return true;
  }

  void OnEnd(const Status& why) override {
    for (auto& [number, call] : calls_) Fail(call, why);
    calls_.clear();
    caller_.a_line_ended_ = true;
    caller_.deliver_.Request();
  }

  bool Tick() {
    if (calls_.empty()) return false;
    silent_ticks_ = channel_.TakeReceived() ? 0 : silent_ticks_ + 1;
    if (silent_ticks_ >= kSilentTicks) {
      channel_.Close();
      OnEnd({StatusCode::kUnavailable, channel_.peer() + " does not answer"});
      return false;
    }
    if (silent_ticks_ > 0 && silent_ticks_ % kTicksPerPing == 0) {
      channel_.Send(FrameType::kPing, kPingCall, {});
    }
    if (++ticks_ % kTicksPerPing == 0) ExpireCalls();
    return true;
  }

  void ExpireCalls() {
    for (auto call = calls_.begin(); call != calls_.end();) {
      if (call->second.deadline > ticks_) {
        ++call;
        continue;
      }
      Fail(call->second, {StatusCode::kUnavailable, "a disk of " + channel_.peer() + " hangs"});
      call = calls_.erase(call);
    }
  }

  Caller& caller_;
  Channel channel_;
  Ticker ticker_;
  absl::btree_map<uint32_t, Waiting> calls_;
  uint32_t last_call_ = 0;
  uint32_t silent_ticks_ = 0;
  uint64_t ticks_ = 0;
};

Caller::Caller(Port& port) : port_(port), deliver_(port.executor, [this] { Deliver(); }) {}

Caller::~Caller() = default;

void Caller::Call(const env::Address& address, Traffic traffic, FrameType type,
                  std::string_view fields, OnReply done, SharedBytes blocks) {
  auto line = lines_.find(std::tie(traffic.disk, traffic.bulk, address.text));
  if (line == lines_.end()) {
    line = lines_.emplace(std::tuple(traffic.disk, traffic.bulk, address.text), nullptr).first;
  }
  if (line->second == nullptr || line->second->ended()) {
    line->second = std::make_unique<Line>(*this, address);
  }
  line->second->Call(type, fields, std::move(done), std::move(blocks));
}

void Caller::Finish(OnReply done, Result<Reply> reply) {
  finished_.emplace_back(std::move(done), std::move(reply));
  deliver_.Request();
}

void Caller::Deliver() {
  if (std::exchange(a_line_ended_, false)) {
    std::erase_if(lines_, [](const auto& line) { return line.second->ended(); });
  }
  auto deliver = lifetime_.Guard([](auto& call) { call.first(std::move(call.second)); });
  for (auto& call : std::exchange(finished_, {})) deliver(call);
}

}  // namespace cairn::objects

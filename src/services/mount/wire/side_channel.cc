#include "src/services/mount/wire/side_channel.h"

#include <utility>

namespace cairn::mount::wire {

// The half on the side loop. It touches `near_` only in tasks for the home loop.
class SideChannel::Far final : private Handler {
 public:
  Far(env::Executor& executor, env::SideObjects::Owner owner, SideChannel* near, Open& open)
      : owner_(std::move(owner)),
        near_(near),
        pass_on_(executor, [this] { PassOn(); }),
        channel_(open(*this)) {}

  void Send(const std::vector<Outgoing>& frames) {
    const size_t before = channel_->unsent_bytes();
    for (const Outgoing& each : frames) channel_->SendEncoded(each.frame, each.data);
    unreported_bytes_ += channel_->unsent_bytes() - before;
    channel_->Flush();
    OnDrained();
  }
  void SetWanted(bool wanted) {
    wanted_ = wanted;
    FollowHome();
  }
  void OnDelivered() {
    --undelivered_;
    FollowHome();
  }

 private:
  // So a slow home loop slows the peer down, and frames do not pile up in between.
  static constexpr size_t kMaxUndeliveredTurns = 2;

  void FollowHome() { channel_->SetReading(wanted_ && undelivered_ < kMaxUndeliveredTurns); }

  void OnFrame(Frame&& frame, SharedBytes data) override {
    incoming_.push_back({std::move(frame), std::move(data)});
    pass_on_.Request();
  }
  void PassOn() {
    if (incoming_.empty()) return;
    ++undelivered_;
    FollowHome();
    owner_.Post([near = near_, frames = std::exchange(incoming_, {})]() mutable {
      near->Deliver(std::move(frames));
    });
  }
  void OnDrained() override {
    const size_t written = unreported_bytes_ - channel_->unsent_bytes();
    if (written == 0) return;
    unreported_bytes_ -= written;
    owner_.Post([near = near_, written] { near->OnWritten(written); });
  }
  void OnEnd(const Status& why) override {
    PassOn();
    owner_.Post([near = near_, why] { near->handler_.OnEnd(why); });
  }

  const env::SideObjects::Owner owner_;
  SideChannel* const near_;
  std::vector<Incoming> incoming_;
  size_t undelivered_ = 0;
  size_t unreported_bytes_ = 0;  // the home loop still counts them as unsent
  bool wanted_ = true;
  env::TurnTask pass_on_;
  const std::unique_ptr<Channel> channel_;
};

SideChannel::SideChannel(env::SideObjects& loop, Open open, Handler& handler)
    : handler_(handler),
      flush_(loop.home(), [this] { Flush(); }),
      far_(loop.Add([this, &side = loop.side(),
                     open = std::move(open)](env::SideObjects::Owner owner) mutable {
        return std::make_unique<Far>(side, std::move(owner), this, open);
      })) {}

SideChannel::~SideChannel() {
  if (destroyed_ != nullptr) *destroyed_ = true;
}

void SideChannel::Add(absl::FunctionRef<void(std::string*)> encode,
                      std::span<const SharedBytes> data) {
  Outgoing& added = outgoing_.emplace_back();
  encode(&added.frame);
  added.data.assign(data.begin(), data.end());
  unsent_bytes_ += added.frame.size() + SizeOf(data);
  flush_.Request();
}

void SideChannel::Flush() {
  if (outgoing_.empty()) return;
  far_->Post<Far>([frames = std::exchange(outgoing_, {})](Far& far) { far.Send(frames); });
}

void SideChannel::SetReading(bool on) {
  far_->Post<Far>([on](Far& far) { far.SetWanted(on); });
}

void SideChannel::Deliver(std::vector<Incoming> frames) {
  bool destroyed = false;
  destroyed_ = &destroyed;
  for (Incoming& each : frames) {
    handler_.OnFrame(std::move(each.frame), std::move(each.data));
    if (destroyed) return;
  }
  destroyed_ = nullptr;
  far_->Post<Far>([](Far& far) { far.OnDelivered(); });
}

void SideChannel::OnWritten(size_t bytes) {
  unsent_bytes_ -= bytes;
  handler_.OnDrained();
}

}  // namespace cairn::mount::wire

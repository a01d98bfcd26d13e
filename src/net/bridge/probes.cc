#include "src/net/bridge/probes.h"

#include <string>
#include <utility>

namespace cairn::bridge {
namespace {

constexpr int kMostRoundTicks = 16, kTrialTicks = 24;
// The handshakes of TCP, TLS and the echo may take a round each.
constexpr int kMostStalls = 6;

}  // namespace

Probe::Probe(Target& target, const std::optional<env::Address>& third, int rounds)
    : target_(target), all_bytes_(static_cast<size_t>(rounds) * kRoundBytes) {
  std::unique_ptr<env::Stream> stream = target.network.Connect(third.value_or(target.address));
  if (third)
    stream = std::make_unique<Dialled>(std::move(stream), target.kind, target.address.text);
  stream = std::make_unique<Dialled>(std::move(stream), target.kind, std::string(kEchoTarget));
  socket_ = std::make_unique<Socket>(std::move(stream));
  socket_->Start(this);
}

void Probe::SendRound() {
  sent_ += kRoundBytes;
  socket_->Send(std::string(kRoundBytes, 'e'));
}

void Probe::OnConnected() {
  answered_ = true;
  target_.echoes = true;
  SendRound();
}

void Probe::OnData(std::string_view bytes) {
  received_ += bytes.size();
  if (done() && sent_ < all_bytes_) SendRound();
}

void Probe::OnClosed(const Status&) { ended_ = true; }

Trial::Trial(Target& target, std::optional<env::Address> third, int rounds)
    : target_(target), third_(std::move(third)), rounds_(rounds) {
  third_ ? BeginRoundThroughThird() : DialDirectly();
}

// An older process warns of a request for an echo that comes through a bridge.
void Trial::BeginRoundThroughThird() {
  round_ticks_ = 0;
  if (bridged_ != nullptr) return bridged_->SendRound();
  bridged_ = std::make_unique<Probe>(target_, third_, 1);
}

void Trial::DialDirectly() { direct_ = std::make_unique<Probe>(target_, std::nullopt, rounds_); }

Trial::Verdict Trial::Tick() {
  // The third would warn of a TLS handshake that is broken off.
  const bool dials_third = bridged_ != nullptr && !bridged_->answered();
  if (direct_ != nullptr && !dials_third) {
    const bool had_time = ++direct_ticks_ >= kTrialTicks;
    if (direct_->done() || (had_time && direct_->received() >= kRoundBytes)) return Verdict::kWorks;
  }
  return third_ ? TickBesideThird() : TickAlone();
}

Trial::Verdict Trial::TickBesideThird() {
  if (bridged_->ended() || ++round_ticks_ > kMostRoundTicks) {
    third_.reset();
    bridged_.reset();
    direct_ticks_ = 0;
    if (direct_ == nullptr) DialDirectly();
    return Verdict::kOpen;
  }
  if (!bridged_->done()) return Verdict::kOpen;
  const bool stalled = direct_ != nullptr && (direct_->ended() || direct_->received() == received_);
  if (stalled && ++stalls_ >= kMostStalls) return Verdict::kThirdIsBetter;
  if (direct_ == nullptr || direct_->ended()) DialDirectly();
  received_ = direct_->received();
  BeginRoundThroughThird();
  return Verdict::kOpen;
}

Trial::Verdict Trial::TickAlone() {
  if (direct_->ended()) return Verdict::kNoAnswer;
  if (direct_->answered())
    return direct_ticks_ < kTrialTicks ? Verdict::kOpen : Verdict::kDropsLargePackets;
  // The next third should get its turn soon.
  return direct_ticks_ < kMostStalls ? Verdict::kOpen : Verdict::kNoAnswer;
}

}  // namespace cairn::bridge

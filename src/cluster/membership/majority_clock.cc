#include "src/cluster/membership/majority_clock.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "src/base/mutation.h"
#include "src/base/wire.h"
#include "src/net/transport/notice.h"
#include "src/net/transport/transport.h"

namespace cairn::membership {
namespace {

constexpr env::Duration kAskEvery = env::seconds(1);
constexpr env::Duration kAskEagerlyEvery = env::milliseconds(100);
constexpr int kEagerRounds = 20;
// An answer that has taken longer is dropped. So no clock is known worse than this.
constexpr int64_t kPrecisionMs = 5000;
constexpr int64_t kMostDoubtMs = 15 * 60'000;
// Sums of earlier times cannot overflow.
constexpr uint64_t kLatestMs = uint64_t{1} << 53;

int64_t OwnMs(const env::Executor& executor) { return executor.UnixNanos() / 1'000'000; }

}  // namespace

MajorityClock::MajorityClock(env::Executor& executor, transport::Sender& sender, NodeId self,
                             Voters voters)
    : executor_(executor),
      sender_(&sender),
      self_(self),
      find_voters_(std::move(voters)),
      eager_rounds_left_(kEagerRounds) {}

MajorityClock::MajorityClock(env::Executor& executor)
    : executor_(executor), self_(kNobody), voters_{kNobody}, eager_rounds_left_(0) {}

void MajorityClock::Start() {
  if (sender_ != nullptr && !timer_.waiting()) Tick();
}

void MajorityClock::Tick() {
  if (std::vector<NodeId> voters = find_voters_(); !voters.empty()) voters_ = std::move(voters);
  std::erase_if(leads_ms_,
                [this](const auto& lead) { return std::ranges::count(voters_, lead.first) == 0; });
  bool asked = false;
  for (const NodeId voter : voters_) {
    if (voter != self_ && Ask(voter)) asked = true;
  }
  if (asked && eager_rounds_left_ > 0) --eager_rounds_left_;
  if (voters_ == std::vector{self_}) eager_rounds_left_ = 0;
  const env::Duration pause = awaits_answers() ? kAskEagerlyEvery : kAskEvery;
  timer_.After(pause, [this] { Tick(); });
}

void MajorityClock::OnPeerConnected(NodeId peer) {
  if (std::ranges::count(voters_, peer) > 0) Ask(peer);
}

bool MajorityClock::Ask(NodeId peer) {
  transport::Frame question{transport::kClockQuestionNotice, {}, {}};
  WireWriter(&question.head).U64(static_cast<uint64_t>(BootMs()));
  return sender_->Send(peer, transport::Channel::kControl, std::move(question));
}

void MajorityClock::Answer(const env::Executor& executor, transport::Sender& sender, NodeId to,
                           std::string_view question) {
  transport::Frame answer{transport::kClockAnswerNotice, {}, {}};
  WireWriter writer(&answer.head);
  writer.U64(WireReader(question).U64());
  writer.U64(static_cast<uint64_t>(std::max<int64_t>(OwnMs(executor), 0)));
  sender.Send(to, transport::Channel::kControl, std::move(answer));
}

void MajorityClock::OnAnswer(NodeId from, std::string_view payload) {
  WireReader reader(payload);
  const uint64_t asked_ms = reader.U64();
  const uint64_t time_ms = reader.U64();
  const int64_t now_ms = BootMs();
  const bool prompt = static_cast<uint64_t>(now_ms) - asked_ms <= uint64_t{kPrecisionMs};
  if (!reader.ok() || !prompt || time_ms > kLatestMs) return;
  leads_ms_[from] = static_cast<int64_t>(time_ms) - now_ms;
  eager_rounds_left_ = 0;
}

int64_t MajorityClock::BootMs() const {
  return executor_.BootTime().since_start / env::milliseconds(1);
}

std::vector<int64_t> MajorityClock::Times(int64_t own_ms) const {
  const int64_t boot_ms = BootMs();
  std::vector<int64_t> times;
  times.reserve(voters_.size());
  for (const NodeId voter : voters_) {
    if (voter == self_) {
      times.push_back(own_ms);
    } else if (const auto lead = leads_ms_.find(voter); lead != leads_ms_.end()) {
      times.push_back(boot_ms + lead->second);
    }
  }
  std::ranges::sort(times);
  return times;
}

int64_t MajorityClock::NowMs() const {
  const int64_t own_ms = OwnMs(executor_);
  const std::vector<int64_t> times = Times(own_ms);
  if (times.empty() || MUTATION("clock-stamps-by-own-time")) return own_ms;
  const int64_t late_ms = times[std::min(majority(), times.size()) - 1];
  return std::abs(late_ms - own_ms) <= kPrecisionMs ? own_ms : late_ms;
}

std::optional<int64_t> MajorityClock::ReachedMs() const {
  const int64_t own_ms = OwnMs(executor_);
  if (MUTATION("clock-deletes-by-own-time")) return own_ms;
  const std::vector<int64_t> times = Times(own_ms);
  if (times.size() < majority()) return std::nullopt;
  const int64_t early_ms = times[times.size() - majority()];
  if (times[majority() - 1] - early_ms > kMostDoubtMs) return std::nullopt;
  return early_ms;
}

bool MajorityClock::awaits_answers() const { return eager_rounds_left_ > 0; }

}  // namespace cairn::membership

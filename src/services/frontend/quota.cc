#include "src/services/frontend/quota.h"

#include <algorithm>
#include <string>
#include <utility>

#include "src/base/log.h"

namespace cairn::frontend {
namespace {

// Measuring may take a lock, so it is not done for each put. Between two measurements, the
// estimated costs are added.
constexpr env::Duration kMeasureEvery = env::milliseconds(100);
// When the quota is full, each refusal measures again, but not more often than this.
constexpr env::Duration kMeasureFullEvery = env::milliseconds(1);
constexpr env::Duration kQuotaPollInterval = env::seconds(1);

}  // namespace

uint64_t DataBytes(const mvcc::StoreStats& stats) {
  return stats.files_bytes + stats.sealed_bytes + stats.window_bytes;
}

Quota::Quota(Parts parts, int64_t bytes) : parts_(std::move(parts)) { SetLimit(bytes); }

void Quota::SetLimit(int64_t bytes, std::function<bool()> may_be_old) {
  limit_may_be_old_ = std::move(may_be_old);
  if (std::exchange(limit_, bytes) == bytes) return;
  poll_timer_.Cancel();
  if (limit_ < 0) return;
  bytes_after_removal_ = DataBytes(parts_.store.stats());
  PollPeriodically();
}

bool Quota::Admit(uint64_t cost) {
  if (limit_ < 0 || cost == 0) return true;
  const auto limit = static_cast<uint64_t>(limit_);
  const env::Duration age = parts_.executor.Now() - measured_at_;
  if (age >= kMeasureEvery || (bytes_ + cost >= limit && age >= kMeasureFullEvery)) Measure();
  if (Fits(bytes_ + cost)) [[likely]] {
    bytes_ += cost;
    return true;
  }
  return false;
}

// Making room may take minutes, too long for a client to wait. So the data may exceed the quota
// meanwhile.
bool Quota::Fits(uint64_t bytes) {
  const auto limit = static_cast<uint64_t>(limit_);
  return bytes < limit || (limit_may_be_old_ && limit_may_be_old_()) ||
         (bytes < limit + limit / 8 && MakeRoom());
}

void Quota::OnRemoval() { bytes_after_removal_ = DataBytes(parts_.store.stats()); }

void Quota::PollPeriodically() {
  Measure();
  // All stores poll at the same moment, so that an idle process wakes up once.
  const env::Duration wait =
      kQuotaPollInterval - (parts_.executor.Now() - env::Time()) % kQuotaPollInterval;
  poll_timer_.After(wait, [this] { PollPeriodically(); });
}

void Quota::Measure() {
  measured_at_ = parts_.executor.Now();
  bytes_ = DataBytes(parts_.store.stats());
  const bool making_room = bytes_ >= WorthRemoval() && MakeRoom();
  const auto limit = static_cast<uint64_t>(limit_);
  const uint64_t most = making_room ? limit + limit / 8 : limit;
  parts_.tell_of_growth(most - std::min(bytes_, most), [this] { OnGrowth(); });
}

void Quota::OnGrowth() {
  if (limit_ < 0) return;
  if (raising_) return;  // RaiseAlarm measures again afterwards
  Measure();
  if (!Fits(bytes_)) RaiseAlarm();
}

uint64_t Quota::WorthRemoval() const {
  const auto limit = static_cast<uint64_t>(limit_);
  const uint64_t near = limit - limit / 4;
  // No puts are accepted now, and clients that delete and compact are waiting for room.
  if (parts_.alarms.IsRaised(alarm::Type::kNoSpace)) return near;
  return std::clamp(bytes_after_removal_ + limit / 16, near, limit);
}

bool Quota::MakeRoom() {
  const int64_t compacted = parts_.store.compacted_revision();
  const int64_t removed = parts_.store.removed_revision();
  if (removed >= compacted) return false;
  // Removals run one after another. What is compacted meanwhile may not be worth another one.
  if (removing_revision_ <= removed) {
    removing_revision_ = compacted;
    parts_.store.RemoveHidden();
  }
  return true;
}

void Quota::Refuse(env::Task answer) {
  const alarm::Alarm alarm{alarm::Type::kNoSpace, parts_.self};
  if (parts_.alarms.IsRaised(alarm)) return answer();
  refused_.push_back(std::move(answer));
  RaiseAlarm();
}

void Quota::RaiseAlarm() {
  if (raising_ || parts_.alarms.IsRaised({alarm::Type::kNoSpace, parts_.self})) return;
  raising_ = true;
  log::Warn("the data exceeds the space quota; raising the NOSPACE alarm",
            {{"store", parts_.store_name}, {"bytes", bytes_}, {"quota-backend-bytes", limit_}});
  const Proposer proposer(parts_.replica, parts_.other_way);
  proposer.Propose(
      alarm::RaiseCommand({alarm::Type::kNoSpace, parts_.self}),
      parts_.executor.Now() + parts_.alarm_timeout, [this](const Result<std::string>& raised) {
        if (!raised.ok()) {
          log::Warn("the NOSPACE alarm could not be raised", {{"error", raised.status()}});
        }
        raising_ = false;
        Measure();
        for (env::Task& answer : std::exchange(refused_, {})) answer();
      });
}

}  // namespace cairn::frontend

#include "src/replication/replica/neighbours.h"

#include <utility>

namespace cairn::replica {
namespace {

// A group counts as in use for this long after its last writes.
constexpr env::Duration kRemembered = env::seconds(1);
constexpr env::Duration kRatePeriod = env::milliseconds(200);
// A group with fewer writes a second slows nobody down. Reads do not count here, because anybody
// can cause them without a login.
constexpr uint64_t kLeastWriteRate = 10;
// A group may always be this many times as busy as the quietest. So equals never slow each other.
constexpr uint64_t kTimesTheQuietest = 4;

}  // namespace

void Neighbours::NoteRate(GroupId group, uint64_t rate, env::Time now) {
  const auto rate_of = [now](const Load& load) {
    return now < load.until ? load.rate : UINT64_MAX;
  };
  auto place = std::ranges::find(quietest_, group, &Load::group);
  if (place == quietest_.end()) {
    place = std::ranges::max_element(quietest_, {}, rate_of);
    if (rate >= rate_of(*place)) return;
  }
  *place = {group, rate, now + kRemembered};
}

void Neighbour::NoteWrite(uint64_t weight, env::Time now) {
  if (const env::Duration length = now - period_.began; length >= kRatePeriod) {
    const auto rate = [length](uint64_t n) { return n * 1000 / (length / env::milliseconds(1)); };
    if (rate(period_.writes) >= kLeastWriteRate && length < kRemembered) {
      all_.NoteRate(group_, rate(period_.weight), now);
    }
    period_ = {now};
  }
  period_.writes += 1;
  period_.weight += weight;
  if (std::exchange(all_.last_writer_, group_) != group_) {
    all_.other_busy_until_ = all_.last_busy_until_;
  }
  all_.last_busy_until_ = now + kRemembered;
}

bool Neighbour::OthersWrite(env::Time now) const {
  return now < (all_.last_writer_ == group_ ? all_.other_busy_until_ : all_.last_busy_until_);
}

std::optional<uint64_t> Neighbour::RateLimit(uint64_t busy_rate, env::Time now) const {
  if (busy_rate == 0) return std::nullopt;
  std::optional<uint64_t> limit;
  for (const Neighbours::Load& other : all_.quietest_) {
    if (other.group == group_ || now >= other.until) continue;
    const uint64_t allowed = std::max(busy_rate, kTimesTheQuietest * other.rate);
    limit = std::min(allowed, limit.value_or(allowed));
  }
  return limit;
}

}  // namespace cairn::replica

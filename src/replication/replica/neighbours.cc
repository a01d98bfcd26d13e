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
constexpr env::Duration kOtherLoopsPollInterval = env::milliseconds(2);

}  // namespace

void Neighbours::Loop::NoteRate(GroupId group, uint64_t rate, env::Time now) {
  const auto rate_of = [now](const Load& load) { return load.RateAt(now); };
  auto place = std::ranges::find(quietest, group, &Load::group);
  if (place == quietest.end()) {
    place = std::ranges::max_element(quietest, {}, rate_of);
    if (rate >= rate_of(*place)) return;
  }
  *place = {group, rate, now + kRemembered};
}

void Neighbour::NoteWrite(uint64_t weight, env::Time now) {
  if (const env::Duration length = now - period_.began; length >= kRatePeriod) {
    const auto rate = [length](uint64_t n) { return n * 1000 / (length / env::milliseconds(1)); };
    if (rate(period_.writes) >= kLeastWriteRate && length < kRemembered) {
      loop_.NoteRate(group_, rate(period_.weight), now);
    }
    period_ = {now};
  }
  period_.writes += 1;
  period_.weight += weight;
  if (std::exchange(loop_.last_writer, group_) != group_) {
    loop_.other_busy_until = loop_.last_busy_until;
  }
  loop_.last_busy_until = now + kRemembered;
  if (!has_lanes()) return;
  const auto& [one, other] = loop_.quietest;
  *loop_.shown.Lock() = {loop_.last_busy_until, one.RateAt(now) < other.RateAt(now) ? one : other,
                         loop_.light_users.writing};
}

void Neighbour::PollOtherLoops(env::Time now) {
  if (now < loop_.poll_at) return;
  loop_.poll_at = now + kOtherLoopsPollInterval;
  const auto use_of = [now](const LightUsers::User& user) {
    return now < user.until ? user.use : env::Duration::max();
  };
  Neighbours::Writers all;
  for (Neighbours::Loop& other : all_.loops_) {
    if (&other == &loop_) continue;
    const Neighbours::Writers its = *other.shown.Lock();
    all.busy_until = std::max(all.busy_until, its.busy_until);
    if (its.quietest.RateAt(now) < all.quietest.RateAt(now)) all.quietest = its.quietest;
    if (use_of(its.lightest) < use_of(all.lightest)) all.lightest = its.lightest;
  }
  loop_.elsewhere = all;
}

bool Neighbour::OthersWrite(env::Time now) const {
  return now < loop_.elsewhere.busy_until ||
         now < (loop_.last_writer == group_ ? loop_.other_busy_until : loop_.last_busy_until);
}

std::optional<uint64_t> Neighbour::RateLimit(uint64_t busy_rate, env::Time now) const {
  if (busy_rate == 0) return std::nullopt;
  std::optional<uint64_t> limit;
  for (const Neighbours::Load& other :
       {loop_.quietest[0], loop_.quietest[1], loop_.elsewhere.quietest}) {
    if (other.group == group_ || now >= other.until) continue;
    const uint64_t allowed = std::max(busy_rate, kTimesTheQuietest * other.rate);
    limit = std::min(allowed, limit.value_or(allowed));
  }
  return limit;
}

}  // namespace cairn::replica

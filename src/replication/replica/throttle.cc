#include "src/replication/replica/throttle.h"

#include <algorithm>
#include <ratio>
#include <utility>

namespace cairn::replica {
namespace {

constexpr env::Duration kSlice = env::milliseconds(2);
// Otherwise one large value would stop all writes of its store for seconds.
constexpr env::Duration kHighestCost = env::milliseconds(100);

}  // namespace

env::Duration Throttle::CostOf(uint64_t weight) const {
  return std::min(env::Duration(weight * std::nano::den / *rate_), kHighestCost);
}

bool Throttle::HasSlice() {
  const env::Time now = executor_.Now();
  // Unused time is not saved up, because a burst is what the neighbours would notice.
  if (now >= spent_until_) {
    spent_until_ = now;
    slice_end_ = now + kSlice;
  }
  if (spent_until_ < slice_end_) return true;
  if (std::exchange(wakes_at_, spent_until_) != spent_until_) {
    held_ += wakes_at_ - now;
    timer_.At(wakes_at_, [this] { turns_.Request(); });
  }
  return false;
}

}  // namespace cairn::replica

#include "src/replica/pace.h"

#include <utility>

namespace cairn::replica {
namespace {

constexpr env::Duration kSlice = env::milliseconds(2);

}  // namespace

bool Pace::HasSlice() {
  const env::Time now = executor_.Now();
  // Unused time is not saved up, because a burst is what the neighbours would notice.
  if (now >= spent_until_) {
    spent_until_ = now;
    slice_end_ = now + kSlice;
  }
  if (spent_until_ < slice_end_) return true;
  if (std::exchange(wakes_at_, spent_until_) != spent_until_) {
    held_ += wakes_at_ - now;
    executor_.Cancel(timer_);
    timer_ = executor_.Schedule(wakes_at_, [this] { turns_.Request(); });
  }
  return false;
}

}  // namespace cairn::replica

// Race: several sites agree on one value through files, without a conditional write.
//
// Each site writes its value for round 1, then for round 2, and so on, and lists the claims after each.
// A site that finds only other values in its next round takes one of them. A value has won when no
// other has reached the round before. A site that is alone wins in round 2.
//
// Suppose A has written v for round 5, and then sees no w for round 4. Whoever writes that later will
// find v in round 5, and no w. So w never gets into round 5. This needs only that a listing shows each
// file that was written before it began. Claims may arrive late, and a site may begin again at any time.
//
// The idea is that of Aspnes, "Fast deterministic consensus in a noisy environment" (2000).
#pragma once

#include <algorithm>
#include <compare>
#include <cstdint>
#include <optional>
#include <span>

namespace cairn::standby {

struct Claim {
  friend auto operator<=>(const Claim&, const Claim&) = default;

  uint64_t round = 0;
  uint64_t value = 0;
};

class Race {
 public:
  explicit Race(uint64_t wanted) : next_{1, wanted} {}

  // The caller writes this, and then lists all claims.
  const Claim& next() const { return next_; }

  // Returns the value that has won. Otherwise next() is another claim.
  std::optional<uint64_t> OnListed(std::span<const Claim> listed) {
    const auto is_close = [this](const Claim& claim) {
      return claim.round + 1 == next_.round && claim.value != next_.value;
    };
    if (next_.round > 1 && std::ranges::none_of(listed, is_close)) return next_.value;
    ++next_.round;
    const auto ahead = std::ranges::find(listed, next_.round, &Claim::round);
    if (ahead != listed.end() && std::ranges::count(listed, next_) == 0) next_ = *ahead;
    return std::nullopt;
  }

 private:
  Claim next_;
};

}  // namespace cairn::standby

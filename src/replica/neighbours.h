// Neighbours: the replicas of one process. They tick at the same moments, so their heartbeats leave
// in one write to each peer. And their limits for memory count for all of them together.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <utility>

#include "src/base/tally.h"
#include "src/base/types.h"
#include "src/env/time.h"

namespace cairn::replica {

class Neighbours {
 public:
  explicit Neighbours(env::Time now) : first_tick_(now) {}

 private:
  friend class Neighbour;

  const env::Time first_tick_;
  size_t replicas_ = 0;
  size_t pending_bytes_ = 0;
  size_t cached_bytes_ = 0;
  GroupId last_writer_;
  // Until then the last writer counts as busy, and so does the group that wrote before it.
  env::Time last_busy_until_, other_busy_until_;
};

// One replica among them.
class Neighbour {
 public:
  // `all` outlives it. Null: there are no others.
  Neighbour(Neighbours* all, env::Time now) : all_(all != nullptr ? *all : own_.emplace(now)) {
    counted_.Set(1);
  }

  bool alone() const { return counted_.all() == 1; }
  env::Time first_tick() const { return all_.first_tick_; }

  // For the Tally of its unanswered commands.
  size_t* pending_sum() const { return &all_.pending_bytes_; }
  bool HasRoom(const Tally& pending, size_t more, size_t limit) const {
    return pending.all() + more <= limit && pending.own() <= ShareOf(pending, limit);
  }
  // It keeps `cached` bytes of entries in memory now. Returns how many it may keep.
  size_t ClaimCache(size_t cached, size_t limit) {
    const size_t share = ShareOf(cached_, limit);
    cached_.Set(std::min(cached, share));
    return share;
  }

  void NoteWrite(GroupId group, env::Time now) {
    if (std::exchange(all_.last_writer_, group) != group)
      all_.other_busy_until_ = all_.last_busy_until_;
    all_.last_busy_until_ = now + kBusyAfterWrite;
  }
  // Whether another group has appended entries lately.
  bool OthersWrite(GroupId group, env::Time now) const {
    return now < (all_.last_writer_ == group ? all_.other_busy_until_ : all_.last_busy_until_);
  }

 private:
  static constexpr env::Duration kBusyAfterWrite = env::seconds(1);

  // Half of what the others leave. So however many are busy, a quiet one still finds room.
  size_t ShareOf(const Tally& used, size_t limit) const {
    return alone() ? limit : (limit - std::min(limit, used.all() - used.own())) / 2;
  }

  std::optional<Neighbours> own_;
  Neighbours& all_;
  Tally counted_{&all_.replicas_};
  Tally cached_{&all_.cached_bytes_};
};

}  // namespace cairn::replica

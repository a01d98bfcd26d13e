// Neighbours: the replicas of one process. They tick at the same moments, so their heartbeats leave
// in one write to each peer. Their limits for memory count for all of them together. And they know
// who uses how much of the loop, so that they can take fair turns (fair_turns.h).
//
// Each loop keeps these facts for its own groups. It shows the others a
// summary of its writers, because all share the log and the connections.
#pragma once

#include <algorithm>
#include <array>
#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "src/base/types.h"
#include "src/env/guarded.h"
#include "src/env/lane_tally.h"
#include "src/env/time.h"

namespace cairn::replica {

// The lightest users of the loop among the groups that have work.
struct LightUsers {
  struct User {
    GroupId group;
    env::Duration use{0};
    env::Time until;  // it is forgotten then
  };
  User in_turn;  // has work in the loop's present turn
  User working;
  User writing;
};

class Neighbours {
 public:
  explicit Neighbours(env::Time now, size_t loops = 1) : first_tick_(now), loops_(loops) {}

 private:
  friend class Neighbour;

  struct Load {
    GroupId group;
    uint64_t rate = 0;
    env::Time until;

    uint64_t RateAt(env::Time now) const { return now < until ? rate : UINT64_MAX; }
  };
  struct Writers {
    env::Time busy_until;
    Load quietest;
    LightUsers::User lightest;
  };
  struct alignas(64) Loop {
    void NoteRate(GroupId group, uint64_t rate, env::Time now);

    GroupId last_writer;
    // Until then the last writer counts as busy, and so does the group that wrote before it.
    env::Time last_busy_until, other_busy_until;
    // The two groups in use that have the fewest requests a second, so one is always another's.
    std::array<Load, 2> quietest;
    LightUsers light_users;
    Writers elsewhere;  // on all other loops
    env::Time poll_at;  // for those again
    env::Guarded<Writers> shown;
  };

  const env::Time first_tick_;
  std::deque<Loop> loops_;  // by lane
  env::LaneSum replicas_, pending_bytes_, cached_bytes_;
};

// One replica among them.
class Neighbour {
 public:
  // `all` outlives it. Null: there are no others.
  Neighbour(Neighbours* all, GroupId group, env::Lane lane, env::Time now)
      : all_(all != nullptr ? *all : own_.emplace(now, lane + size_t{1})),
        group_(group),
        lane_(lane),
        loop_(all_.loops_.at(lane)),
        period_{now} {
    counted_.Set(1);
  }

  bool alone() const { return counted_.all() == 1; }
  env::Time first_tick() const { return all_.first_tick_; }
  LightUsers& light_users() const { return loop_.light_users; }

  bool has_lanes() const { return all_.loops_.size() > 1; }
  // With lanes, call it before each turn.
  void PollOtherLoops(env::Time now);
  const LightUsers::User& writer_elsewhere() const { return loop_.elsewhere.lightest; }

  // For the tally of its unanswered commands.
  env::LaneSum::View* pending_sum() const { return &all_.pending_bytes_[lane_]; }
  bool HasRoom(const env::LaneTally& pending, size_t more, size_t limit) const {
    return pending.all() + more <= limit && pending.own() <= ShareOf(pending, limit);
  }
  // It keeps `cached` bytes of entries in memory now. Returns how many it may keep.
  size_t ClaimCache(size_t cached, size_t limit) {
    const size_t share = ShareOf(cached_, limit);
    cached_.Set(std::min(cached, share));
    return share;
  }

  void NoteRead() { ++period_.weight; }
  // The group has appended entries of this weight (throttle.h). Tell FairTurns first.
  void NoteWrite(uint64_t weight, env::Time now);
  // Whether another group has appended entries lately.
  bool OthersWrite(env::Time now) const;
  // How many requests a second the group may take. nullopt: no quieter group is in use.
  std::optional<uint64_t> RateLimit(uint64_t busy_rate, env::Time now) const;

 private:
  // Half of what the others leave. So however many are busy, a quiet one still finds room.
  size_t ShareOf(const env::LaneTally& used, size_t limit) const {
    return alone() ? limit : (limit - std::min(limit, used.all() - used.own())) / 2;
  }

  std::optional<Neighbours> own_;
  Neighbours& all_;
  const GroupId group_;
  const env::Lane lane_;
  Neighbours::Loop& loop_;
  // What the group has done since its rate was last computed.
  struct Period {
    env::Time began;
    uint64_t writes = 0;
    uint64_t weight = 0;  // of writes and reads
  } period_;
  env::LaneTally counted_{&all_.replicas_[lane_], /*limit=*/0};
  env::LaneTally cached_{&all_.cached_bytes_[lane_], /*limit=*/0};  // exact, as it rarely changes
};

}  // namespace cairn::replica

// Excuses: what the checks of a run let pass, and what they skip. Both are counted for the
// simulator's last line. A fault excuses an error only while that fault, or the news of it, lasts.
#pragma once

#include <algorithm>
#include <string_view>
#include <vector>

#include "sim/counts.h"
#include "src/env/time.h"

namespace cairn::sim {

class Excuses {
 public:
  // A member believes another's notice for two seconds, and looks at it once a second
  // (src/cluster/member/disk_room.cc). One more second is for the notice's way, and slow clocks.
  static constexpr env::Duration kNewsOfFullDisk = env::seconds(4);

  // Until they are healed, other faults may hold up a notice or its receiver for `delay`.
  explicit Excuses(env::Duration delay = {}) : delay_(delay) {}

  void OnDiskFull(size_t member, env::Time now) {
    full_.push_back({member, now, env::Time::Never()});
  }
  void OnDiskSound(size_t member, env::Time now) {
    for (FullDisk& disk : full_) {
      if (disk.member == member) disk.until = std::min(disk.until, now + delay_ + kNewsOfFullDisk);
    }
  }
  void OnHealed(env::Time now) {
    for (FullDisk& disk : full_) disk.until = std::min(disk.until, now + kNewsOfFullDisk);
  }

  // Whether a member may have refused a request for lack of space between these times.
  bool MayLackSpace(env::Time asked, env::Time answered) const {
    return std::ranges::any_of(
        full_, [&](const FullDisk& disk) { return disk.from <= answered && asked <= disk.until; });
  }
  // The same for a refusal that a client has got. It counts if it is excused.
  bool MaybeExcuseNoSpace(env::Time asked, env::Time answered) {
    if (!MayLackSpace(asked, answered)) return false;
    Excuse("refusals while a disk was full");
    return true;
  }

  // `what` is a literal, in the plural.
  void Excuse(std::string_view what) { ++excused_[what]; }
  void Skip(std::string_view what) { ++skipped_[what]; }
  const Counts& excused() const { return excused_; }
  const Counts& skipped() const { return skipped_; }

 private:
  struct FullDisk {
    size_t member;
    env::Time from, until;
  };

  const env::Duration delay_;
  std::vector<FullDisk> full_;
  Counts excused_, skipped_;
};

}  // namespace cairn::sim

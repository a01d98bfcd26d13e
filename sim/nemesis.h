// Nemesis: causes the faults that the run's options allow. The seed decides when and for how long.
// At the end it repairs everything.
#pragma once

#include <array>
#include <string>
#include <vector>

#include "sim/cluster.h"
#include "sim/member_changes.h"
#include "sim/options.h"

namespace cairn::sim {

class Nemesis {
 public:
  Nemesis(env::sim::World& world, Cluster& cluster, const RunOptions& options);

  void Start();
  // Stops, heals everything and starts all members that are down.
  void Heal();

  size_t faults() const;
  // The number of faults by kind. A fault that was not possible at its moment does not count.
  const std::array<size_t, kFaults>& counts() const { return counts_; }
  bool HasInjected(Fault fault) const { return counts_[static_cast<size_t>(fault)] > 0; }
  const std::array<size_t, kDamages>& damages() const { return damages_; }
  size_t member_changes() const { return changes_.done(); }
  std::string Summary() const;

 private:
  void ScheduleNext();
  void Strike();
  // Each returns false if there was no suitable member.
  bool Do(Fault fault);
  bool Crash(Fault fault);
  bool Cut(Fault fault);
  bool TroubleDisk(Fault fault);
  bool FailReads();
  bool DamageStore();
  bool DamageLog();
  bool Note(size_t member, Damage damage, bool done);
  bool Pause(Fault fault);
  void StallLanes();
  bool Drift();
  bool Transfer(Fault fault);
  bool TransferTo(size_t leader, NodeId to, Fault fault);
  void Keep();
  void After(env::Duration delay, absl::AnyInvocable<void()> undo);
  env::Duration Length();
  // Like Length, but short if no majority can work meanwhile. Nothing can go wrong in that state,
  // so it should not last long.
  env::Duration LengthNow();
  bool MajorityCanWork();
  env::sim::CrashKind AnyCrash();

  env::sim::World& world_;
  Cluster& cluster_;
  const RunOptions& options_;
  Random random_;
  MemberChanges changes_;
  bool on_ = false;
  // For members that are down. Never: not noticed yet.
  std::vector<env::Time> restart_at_;
  std::array<size_t, kFaults> counts_{};
  std::array<size_t, kDamages> damages_{};
};

}  // namespace cairn::sim

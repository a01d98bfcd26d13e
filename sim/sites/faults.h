// Faults: the nemesis of two sites and their repository.
#pragma once

#include <cstdint>
#include <map>
#include <set>
#include <vector>

#include "sim/sites/scene.h"

namespace cairn::sim::sites {

class Faults {
 public:
  explicit Faults(Scene& scene);

  void Start();
  // Brings one now, unless they have been stopped. It prefers this site.
  void Strike(Site& preferred);
  // Ends all faults, except for the rot and for members that never reach the repository.
  void Stop();
  void HealAll();

  size_t count() const { return count_; }

 private:
  void StrikeLater();
  void Bring(Fault fault, Site& site, Machine& member);
  void Bring(Mishap mishap, Site& site, Machine& member);
  void HoldDown(Machine& member, env::sim::CrashKind kind, env::Duration length);
  void Cut(Site& site, Machine& member);
  void LoseMajority(Site& site, Machine& survivor);
  void Blind(Site& site, const Machine& seer);
  void Impair(Site& site, Machine& member, int Link::*fault);
  void EndAfter(env::Duration length, env::Task end);
  env::Duration ShortTime() { return env::sim::Upto(random_, env::seconds(3)); }
  env::Duration AnyTime();

  Scene& scene_;
  Random random_;
  std::vector<Fault> faults_;
  bool strikes_ = false;
  size_t count_ = 0;
  std::set<const Site*> blinded_;
  std::map<uint64_t, env::Task> ends_;  // of those that last
  uint64_t last_end_ = 0;
};

}  // namespace cairn::sim::sites

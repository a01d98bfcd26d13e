// Judge: follows both sites, and checks the invariants of src/operations/sites/protocol/invariants.h.
// The auditor checks the data.
//
// A rule with a time counts only what the site could use: see Site::calm_since.
#pragma once

#include <array>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <string>

#include "sim/sites/scene.h"
#include "src/operations/sites/calls.h"

namespace cairn::sim::sites {

class Judge {
 public:
  // The scene has its machines.
  explicit Judge(Scene& scene);

  void OnAcknowledged(Write& write, const Machine& by);
  void OnOrderSent(const Site& site, const standby::SiteOrder& order);
  void OnOrderAnswered(const Site& site, const standby::SiteOrder& order,
                       const apply::SiteRecord& record);
  // Whether another site has taken over from this one, which still takes writes.
  bool IsOverdue(const Site& site) const;

  // Of a site's record. It runs outside all processes.
  std::function<void(Site&, const apply::SiteRecord& before)> on_change = [](auto&...) {};

 private:
  struct Notes {
    bool is_standby = false;
    bool is_fenced = false;  // that standby has had the time to fence all stores
    bool may_resume = false;
    bool awaits_record = false;   // the first one after a switch
    apply::SiteRecord promotion;  // the last record of one
    env::Time promoting_since;
    NodeId resumed_fence;  // of a hand-over without a last backup
    env::Time resumed_at;
  };
  struct Takeover {
    const Era* from;
    env::Time at;
    bool planned;
  };

  void Observe(Machine& machine);
  void Tick();
  void OnRecord(Site& site, apply::SiteRecord record);
  void OnSwitched(Machine& machine);
  void OnRecovered(Machine& machine);
  void OnPromoted(Site& site, const mvcc::Store& first);
  void OnFileWritten(const std::string& name);
  void CheckClaim(const Site& site);
  void CheckRivals(const Site& site, const Backup& served);
  const Backup* Find(const apply::SiteBackup& wanted);
  const Era* EraOf(uint64_t identity) const;
  // `broken` is null if all is well.
  void Check(const char* broken, const Site& site, const std::string& detail);

  Scene& scene_;
  std::array<Notes, 2> notes_;
  std::vector<Takeover> takeovers_;
  std::map<const Machine*, LogIndex> applied_;
  std::map<const Machine*, bool> ran_;                 // at the last tick
  std::map<const Machine*, env::Time> reaches_since_;  // the repository
};

}  // namespace cairn::sim::sites

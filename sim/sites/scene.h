// Scene: the two sites and their repository, as all parts of a run see them.
#pragma once

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <string>
#include <vector>

#include "sim/options.h"
#include "sim/sites/machine.h"
#include "src/cluster/apply/site.h"
#include "src/operations/backups/repository/records.h"

namespace cairn::sim::sites {

inline constexpr char kNamedStore[] = "shop";
// Only the second site may have this setting, and only until its first promotion.
inline constexpr char kOwnSetting[] = "auto-compaction-retention";

struct Site {
  bool serves() const { return record.role == apply::SiteRole::kActive; }
  size_t running() const {
    return std::ranges::count_if(members, [this](const Machine* member) {
      return member->view() != nullptr && member->era == era;
    });
  }

  // Whether it lists a named store whose only copy was on a member that is gone.
  bool has_lost_store() const {
    const member::HostView* const view = era == lost_store_in ? members.front()->view() : nullptr;
    return view != nullptr && view->stores().Find(kNamedStore) != nullptr;
  }

  size_t index = 0;
  std::string name;
  std::vector<Machine*> members;  // without those that are lost for good
  Era* era = nullptr;
  const Era* lost_store_in = nullptr;
  apply::SiteRecord record;     // the newest that a member of `era` has applied
  env::Time role_since;         // or since its present order began
  bool has_repository = false;  // in its settings, and a recovery has not paused those
  // Since then a majority has run, and no member has begun, ended, paused or been cut off.
  env::Time calm_since;
};

// One that was finished. It may be gone.
struct Backup {
  backup::Manifest manifest;
  const Era* era = nullptr;
  env::Time began, finished;
  bool rotten = false;  // its manifest, at some time
};

struct Scene {
  Scene(const RunOptions& its_options, Settings its_settings)
      : options(its_options), settings(std::move(its_settings)) {}

  env::Time now() const { return world.now(); }
  Site& Other(const Site& site) { return sites[1 - site.index]; }

  const RunOptions& options;
  const Settings settings;
  Counts counts;
  Violations violations;
  History history;
  std::vector<Backup> backups;  // in order
  std::array<Site, 2> sites;
  env::sim::World world{options.seed, options.world};
  Share share{world, settings, counts};
  std::deque<Machine> machines;
};

template <class List>
auto& AnyOf(Random& random, List& list) {
  return list[random.Below(list.size())];
}

}  // namespace cairn::sim::sites

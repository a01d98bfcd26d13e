// Operator: gives orders to both sites, as `cairn standby` does. Most are those that the manual
// would suggest next, and the rest are random. It never waits for an order's end, and there are two
// operators, so orders are also repeated, abandoned and crossed.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>

#include "sim/sites/judge.h"
#include "sim/sites/line.h"

namespace cairn::sim::sites {

class Operator {
 public:
  enum class Mood : uint8_t {
    kSwitches,  // from one site to the other, again and again
    kRests,
    kMends,  // until one site takes writes
  };

  Operator(env::sim::Process& process, Scene& scene, Judge& judge);

  // Makes the stores and the bucket, and lets the first site save into the repository.
  env::Routine<> SetUp();
  env::Routine<> Work();
  // Ends its rest.
  void Wake() const { wake_(); }

  Mood mood = Mood::kSwitches;

 private:
  enum class Verb : uint8_t {
    kFollow,
    kHandOver,
    kPromote,
    kForce,
    kResume,
    kRehearse,
    kBackUp,
    kRepair,  // the steps after a recovery
    kEnd
  };
  struct Step {
    const Site* site;
    Verb verb;
    uint64_t from = 0;
    std::string backup = {};
    std::string repository = kRepository;
  };

  Step AnyStep();
  std::optional<Step> SensibleStep(const Site& site);
  std::optional<Step> StepOfServing(const Site& site);
  std::optional<Step> StepOfStandby(const Site& site);
  // Of the whole ones. Null: of any site.
  const Backup* NewestBackup(const Site* of) const;
  bool IsStuck(const Site& site);

  env::Routine<> Take(Step step);
  env::Routine<> Repair(const Site& site);
  env::Routine<> Follow(const Step& step);
  env::Routine<bool> Order(const Site& site, standby::SiteOrder order);
  env::Routine<bool> Set(const Site& site, std::map<std::string, std::string> values);
  env::Routine<> Prepare(const Site& site);
  const Machine& AnyMember(const Site& site) { return *AnyOf(random_, site.members); }

  env::sim::Process& process_;
  Random& random_;
  Scene& scene_;
  Judge& judge_;
  Line line_;
  std::function<void()> wake_ = [] {};
};

}  // namespace cairn::sim::sites

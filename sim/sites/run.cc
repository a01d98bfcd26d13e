#include "sim/sites/run.h"

#include <fmt/format.h>

#include <deque>
#include <optional>

#include "sim/log.h"
#include "sim/sites/auditor.h"
#include "sim/sites/faults.h"
#include "sim/sites/operator.h"
#include "sim/sites/writer.h"
#include "src/base/log.h"
#include "src/operations/sites/protocol/invariants.h"

namespace cairn::sim::sites {
namespace {

// A range of seeds must see each of these things.
constexpr std::string_view kCounted[] = {"absences of the repository",
                                         "audits",
                                         "backups",
                                         "backups by hand",
                                         "blind members",
                                         "faults of members",
                                         "forced promotions",
                                         "hand-overs taken back",
                                         "late writes",
                                         "members that stay down",
                                         "planned promotions",
                                         "promotions given up",
                                         "promotions that name a lack",
                                         "recovered sites",
                                         "recovered standbys",
                                         "refused orders",
                                         "rehearsals",
                                         "rotten files",
                                         "sites superseded",
                                         "stale missing names",
                                         "ways back",
                                         "writes after a takeover",
                                         "writes of keys",
                                         "writes of objects"};

constexpr env::Duration kSitesPatience = env::seconds(180);

// All clients share one process, which no fault hits.
struct People {
  People(env::sim::Process& process, Scene& scene, Judge& judge)
      : operators{Operator(process, scene, judge), Operator(process, scene, judge)},
        auditors{Auditor(process, scene, scene.sites[0]), Auditor(process, scene, scene.sites[1])} {
  }

  std::array<Operator, 2> operators;
  std::array<Auditor, 2> auditors;
  std::deque<env::Routine<>> routines;
};

Scene& WithMachines(Scene& scene) {
  const RunOptions& options = scene.options;
  for (size_t index = 0; index < scene.sites.size(); ++index) {
    Site& site = scene.sites[index];
    site.index = index;
    site.name = index == 0 ? "A" : "B";
    site.era = &scene.history.Begin({.site = index});
    const size_t first = scene.machines.size();
    const size_t count = index == 0 ? options.members : scene.settings.second_members;
    std::string all = "--initial-cluster=";
    for (size_t i = 0; i < count; ++i)
      all += fmt::format("{}{}=http://{}:2380,", site.name, i, HostAddress(first + i));
    all.pop_back();
    for (size_t i = 0; i < count; ++i) {
      const Machine::Plan plan{
          first + i,
          index,
          site.name + std::to_string(i),
          {all, fmt::format("--heartbeat-interval={}", options.heartbeat / env::milliseconds(1)),
           fmt::format("--election-timeout={}", options.election / env::milliseconds(1)),
           "--objects-trash-time=10s"},
          scene.settings.has_master_key[index]};
      site.members.push_back(
          &scene.machines.emplace_back(scene.world, scene.share, scene.violations, plan));
      site.members.back()->era = site.era;
    }
  }
  return scene;
}

class SitesRun {
 public:
  SitesRun(const RunOptions& options, const Settings& settings) : scene_(options, settings) {
    for (const std::string_view name : kCounted) scene_.counts[name] = 0;
  }

  RunResult Go(bool log) {
    SetLog(scene_.world, log);
    if (SetUp() && UnderFaults() && AwaitOverlap()) Mend();
    RunResult result = Report();
    // Processes use the parts of this object.
    for (const auto& host : scene_.world.hosts()) {
      if (host->name() != "share") host->Kill(env::sim::CrashKind::kProcess);
    }
    log::SetSink(nullptr, log::Level::kWarn);
    return result;
  }

 private:
  bool SetUp() {
    for (Machine& machine : scene_.machines) machine.Start();
    env::sim::Process& process = scene_.world.AddHost("c").Start([](env::sim::Process&) {});
    process.OnDeath([this] { people_.reset(); });
    people_.emplace(process, scene_, judge_);
    std::deque<env::Routine<>>& routines = people_->routines;
    routines.push_back(people_->operators[0].SetUp());
    routines.front().Start();
    if (!Must("the sites do not begin", [&] { return routines.front().done(); })) return false;
    for (const Site& site : scene_.sites) {
      for (const Store store : kStores)
        routines.emplace_back(KeepWriting(process, scene_, judge_, site, store)).Start();
    }
    for (Operator& each : people_->operators) routines.emplace_back(each.Work()).Start();
    judge_.on_change = [this, &process](Site& site, const apply::SiteRecord& before) {
      const auto enters = [](uint32_t hot, auto old, auto now) {
        return now != old && (hot >> static_cast<int>(now) & 1) != 0;
      };
      const bool hot = enters(scene_.settings.hot_roles, before.role, site.record.role) ||
                       enters(scene_.settings.hot_phases, before.phase, site.record.phase);
      if (hot && random_.Chance(0.7)) faults_.Strike(site);
      if (random_.Chance(scene_.settings.orders_at_changes))
        process.Post([&woken = AnyOf(random_, people_->operators)] { woken.Wake(); });
    };
    return true;
  }

  bool UnderFaults() {
    faults_.Start();
    return Wait(scene_.options.safety_phase);
  }

  // Some members may still be blind, and files rotten. That excuses neither a second writer nor
  // missing bytes.
  bool AwaitOverlap() {
    faults_.Stop();
    SetMood(Operator::Mood::kRests);
    log::Info("sim: the faults stop");
    Until(standby::kLongestOverlap + env::seconds(10), [this] {
      return AreAuditorsIdle() && std::ranges::none_of(scene_.sites, [this](const Site& site) {
               return judge_.IsOverdue(site) || site.record.role == apply::SiteRole::kPromoting;
             });
    });
    return scene_.violations.empty();
  }

  void Mend() {
    faults_.HealAll();
    SetMood(Operator::Mood::kMends);
    log::Info("sim: all is healed");
    if (!Must("no orders lead to one site that takes writes", [this] { return HasOneWriter(); }))
      return;
    SetMood(Operator::Mood::kRests);
    for (Auditor& auditor : people_->auditors) auditor.ReadAgain();
    Must("a site cannot be read", [this] { return AreAuditorsIdle(); });
  }

  // That site has acknowledged a write lately, and the other has refused all.
  bool HasOneWriter() const {
    // The first site has lost bytes before it had a whole backup, so the second has nothing to follow.
    const auto is_whole = [](const Backup& backup) { return backup.manifest.whole(); };
    const Era& first = *scene_.sites[0].era;
    if (first.origin == Era::Origin::kRecovered && std::ranges::none_of(scene_.backups, is_whole))
      return true;
    const Site* writer = nullptr;
    for (const Site& site : scene_.sites) {
      const bool changes = site.record.order != 0 && !site.record.rehearses;
      if (changes || site.record.cancels || scene_.now() - site.role_since < env::seconds(3))
        return false;
      if (site.serves() && std::exchange(writer, &site) != nullptr) return false;
    }
    bool writes = false;
    const std::deque<Write>& all = scene_.history.writes();
    for (size_t i = all.size(); i-- > 0 && scene_.now() - all[i].sent < env::seconds(2);) {
      if (all[i].era == nullptr) continue;
      if (writer == nullptr || all[i].site != writer->index) return false;
      writes = writes || all[i].store == Store::kDefault;
    }
    return writes;
  }

  bool AreAuditorsIdle() const { return std::ranges::all_of(people_->auditors, &Auditor::is_idle); }
  void SetMood(Operator::Mood mood) {
    for (Operator& each : people_->operators) each.mood = mood;
  }

  bool Wait(env::Duration time) {
    return !scene_.world.RunUntil(scene_.now() + time,
                                  [this] { return !scene_.violations.empty(); });
  }
  bool Until(env::Duration bound, absl::FunctionRef<bool()> done) {
    for (const env::Time end = scene_.now() + bound; scene_.now() < end;) {
      if (!Wait(env::milliseconds(250))) return false;
      if (done()) return true;
    }
    return false;
  }
  bool Must(const std::string& what, absl::FunctionRef<bool()> done) {
    if (Until(kSitesPatience, done)) return true;
    if (scene_.violations.empty()) scene_.violations.Report("liveness", what);
    return false;
  }

  RunResult Report() const {
    RunResult result;
    result.violations = scene_.violations.found();
    result.hash = scene_.world.hash();
    result.events = scene_.world.events();
    result.virtual_time = scene_.now().since_start;
    result.faults = faults_.count();
    result.workload = scene_.options.workload;
    result.counts = scene_.counts;
    result.summary =
        fmt::format("{} s, {} events, {} faults", result.virtual_time / env::seconds(1),
                    result.events, result.faults);
    for (const auto& [name, count] : scene_.counts) {
      if (count > 0) result.summary += fmt::format(", {} {}", count, name);
    }
    for (const Site& site : scene_.sites) {
      result.members +=
          fmt::format("site {}: identity {:x}, role {}, phase {}, {} of {} members run; {}\n",
                      site.name, site.era->identity, static_cast<int>(site.record.role),
                      static_cast<int>(site.record.phase), site.running(), site.members.size(),
                      site.record.refusal);
    }
    return result;
  }

  Scene scene_;
  Random random_ = scene_.world.random().Fork();
  Judge judge_{WithMachines(scene_)};
  Faults faults_{scene_};
  std::optional<People> people_;
};

}  // namespace

RunResult RunSites(const RunOptions& options, const Settings& settings, bool log) {
  return SitesRun(options, settings).Go(log);
}

}  // namespace cairn::sim::sites

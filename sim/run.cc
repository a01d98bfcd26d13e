#include "sim/run.h"

#include <fmt/format.h>

#include <algorithm>
#include <cstdio>

#include "sim/checkers/exactly_once.h"
#include "sim/checkers/leases.h"
#include "sim/checkers/linearizability.h"
#include "sim/checkers/revisions.h"
#include "sim/checkers/transactions.h"
#include "sim/checkers/watch_streams.h"
#include "sim/client.h"
#include "sim/cluster.h"
#include "sim/nemesis.h"
#include "sim/stores.h"
#include "sim/users_run.h"
#include "sim/watchers.h"
#include "sim/workload.h"
#include "src/base/log.h"

namespace cairn::sim {

using env::Duration;
using env::milliseconds;
using env::seconds;

namespace {

// The longest that clients ask for.
constexpr int64_t kLongestTtl = 6;

double Seconds(Duration d) { return static_cast<double>(d.count()) / 1e9; }

class Simulation {
 public:
  explicit Simulation(const RunOptions& options)
      : options_(options),
        world_(options.seed, options.world),
        cluster_(world_, options, violations_),
        clients_(world_, cluster_, options),
        watchers_(world_, cluster_, options),
        nemesis_(world_, cluster_, options),
        stores_(world_, cluster_, options) {}

  const env::sim::World& world() const { return world_; }

  RunResult Go() {
    SafetyPhase();
    if (violations_.empty()) LivenessPhase();
    if (violations_.empty()) FinalChecks();
    if (violations_.empty()) CheckStores();
    RunResult result = ResultOf(world_, cluster_, nemesis_, violations_);
    const History& history = clients_.history();
    result.requests = history.operations().size();
    result.succeeded = history.count(Outcome::kOk);
    result.succeeded_under_fire = succeeded_under_fire_;
    result.unknown = history.count(Outcome::kUnknown) + history.count(Outcome::kOpen);
    result.damages = nemesis_.damages();
    result.member_changes = nemesis_.member_changes();
    result.repairs = cluster_.repairs();
    result.trial = trial_;
    result.stores = stores_.counts();
    for (const Operation& op : history.operations()) {
      result.transactions += op.kind == OpKind::kTxn && op.outcome == Outcome::kOk ? 1 : 0;
    }
    result.summary = fmt::format(
        "{:.1f} s, {} events, {} requests ({} ok, {} of them transactions, {} unknown), {} events "
        "watched, {} watches resumed, {} of {} leases expired, version {}, {} entries, {} leaders, "
        "{} changes of members, {} states "
        "compared, {} repaired, {} stores{}, {} moves, {} groups closed, {} trial{}; {}",
        Seconds(result.virtual_time), result.events, result.requests, result.succeeded,
        result.transactions, result.unknown, watchers_.events(), watchers_.resumed(),
        leases_expired_, Granted(), cluster_.version().value, result.entries, result.terms,
        nemesis_.member_changes(), cluster_.hashes().compared(), cluster_.repairs(),
        result.stores.made, result.stores.lost ? " (some lost)" : "", result.stores.moved,
        result.stores.reopened, TrialName(trial_.trial),
        trial_.held || trial_.trial == Trial::kNone ? "" : " (not held)", nemesis_.Summary());
    return result;
  }

 private:
  size_t Granted() const {
    const auto& all = clients_.history().operations();
    return static_cast<size_t>(std::count_if(all.begin(), all.end(), [](const Operation& op) {
      return op.kind == OpKind::kGrant && op.outcome == Outcome::kOk;
    }));
  }
  bool Until(Duration bound, absl::FunctionRef<bool()> done) {
    const auto over = [&] { return !violations_.empty() || done(); };
    return world_.RunUntil(world_.now() + bound, over) && violations_.empty();
  }

  // For a lasting condition that costs more than an event: it is not checked after each one.
  bool Eventually(Duration bound, absl::FunctionRef<bool()> done) {
    return Until(bound, [&] { return world_.events() % 16 == 0 && done(); });
  }

  void SafetyPhase() {
    for (size_t i = 0; i < options_.members; ++i) cluster_.Start(i);
    clients_.Start();
    watchers_.Start();
    // Waits for the first success before the nemesis starts, so that there is something to disturb.
    Until(options_.election * 4, [&] { return clients_.history().count(Outcome::kOk) > 0; });
    nemesis_.Start();
    stores_.Start();
    Until(options_.safety_phase, [] { return false; });
    // By chance, none of the faults that were drawn may have been possible.
    if (options_.AnyFault() && nemesis_.faults() == 0) {
      Until(options_.safety_phase, [&] { return nemesis_.faults() > 0; });
    }
    succeeded_under_fire_ = clients_.history().count(Outcome::kOk);
  }

  // Pending work may have to time out first: a connection, a request, a few elections.
  Duration Bound() const {
    return options_.world.network.connect_timeout + options_.request_timeout +
           options_.election * 20 + seconds(10);
  }
  void Stuck(const char* what) {
    if (!violations_.empty()) return;
    violations_.Report("liveness", fmt::format("{} within {:.1f} s after the faults ended", what,
                                               Seconds(Bound())));
  }

  bool FinishStores() {
    stores_finished_ = true;
    return stores_.Finish([this](const char* what, absl::FunctionRef<bool()> done) {
      // A move has many steps, and each may wait for a snapshot or an election.
      if (!Until(2 * Bound(), done)) Stuck(what);
      return violations_.empty();
    });
  }

  void LivenessPhase() {
    stores_.Stop();
    nemesis_.Heal();
    const Duration bound = Bound();
    if (!Until(bound, [&] { return cluster_.Leader().has_value(); })) return Stuck("no leader");
    clients_.SetResting(true);
    if (cluster_.SpeakManyGroups() && !FinishStores()) return;
    clients_.SetResting(false);
    clients_.ResetProgress();
    if (!Until(bound, [&] { return clients_.AllMadeProgress(2); }))
      return Stuck("a client got no answers");
    trial_ = TryLeadership(
        world_, cluster_, options_, world_.random().Fork(),
        [this](Duration time, absl::FunctionRef<bool()> done) { return Until(time, done); });
    if (!trial_.failure.empty() && violations_.empty())
      violations_.Report("leadership", trial_.failure);
    clients_.Stop();
    if (!Until(bound, [&] { return clients_.Idle(); })) return Stuck("a request was not answered");
    // Nobody keeps leases alive any more, but a new leader may have restarted their time.
    if (!Eventually(bound + seconds(kLongestTtl), [&] { return cluster_.NoLeases(); }))
      return Stuck("a lease did not end");
    if (!Eventually(bound, [&] { return cluster_.AgreedOnVersion(); }))
      return Stuck("the members did not agree on their highest common version");
    if (!Eventually(bound, [&] { return cluster_.CaughtUp(); }))
      return Stuck("a member did not catch up");
    if (!Eventually(bound, [&] { return cluster_.NoSnapshots(); }))
      return Stuck("a member that is up to date did not stop asking for a snapshot");
    if (!clients_.ReadEverything(world_.now() + bound))
      return Stuck("the final reads did not succeed");
    watchers_.Settle();
    // Members that rehearse a new version keep writing for a while.
    const auto given = [&] {
      return cluster_.CaughtUp() && watchers_.AllGiven(cluster_.revision());
    };
    if (!Eventually(bound, given)) return Stuck("a watch did not get all events");
    cluster_.CheckMembers();
  }

  // Returns how many leases have expired.
  size_t CheckHistory(const Clients& clients, const std::vector<Committed>& log,
                      const Reference& reference, Violations& violations) const {
    const History& history = clients.history();
    const std::map<size_t, int> applied = CheckTransactions(history, log, reference, violations);
    CheckExactlyOnce(history, applied, violations);
    CheckRevisions(history, violations);
    CheckLinearizability(history, clients.keys(), violations);
    const bool drift = options_.fault_on[static_cast<int>(Fault::kClockDrift)] ||
                       trial_.trial == Trial::kClocksApart;
    return CheckLeases(history, log, reference, drift ? options_.clock_drift_ppm_max() : 0,
                       violations);
  }

  void CheckStores() {
    // A cluster with old programs has had no stores so far.
    if (!stores_finished_) {
      cluster_.UpgradeAll();
      if (!FinishStores()) return;
    }
    for (const auto& [group, clients] : stores_.clients()) {
      const std::vector<Committed> log = cluster_.CommittedCommands(group);
      CheckHistory(*clients, log, Reference(log), cluster_.checks(group).violations());
    }
  }

  void FinalChecks() {
    const History& history = clients_.history();
    const std::vector<Committed> log = cluster_.CommittedCommands();
    const Reference reference(log);
    leases_expired_ = CheckHistory(clients_, log, reference, violations_);
    CheckWatchStreams(watchers_.logs(), reference, true, violations_);
    // Vacuity: a run in which too little happened shows nothing. How many requests succeeded during
    // the faults is judged over many runs: see Coverage.
    if (const size_t succeeded = history.count(Outcome::kOk); succeeded < 5)
      violations_.Report("vacuity", fmt::format("only {} requests succeeded", succeeded));
    // Clients revoke some leases. So a few may all end early, but not this many.
    if (Granted() >= 12 && leases_expired_ == 0)
      violations_.Report("vacuity", "no lease ended by itself");
    // A single watch may cover a key that nobody writes.
    if (watchers_.events() == 0 && watchers_.logs().size() >= 4 && reference.revision() > 20)
      violations_.Report("vacuity", "no watch got any events");
    if (options_.AnyFault() && nemesis_.faults() == 0)
      violations_.Report("vacuity", "no fault happened");
    if (cluster_.hashes().compared() == 0)
      violations_.Report("vacuity", "no two states were compared");
  }

  RunOptions options_;
  Violations violations_;
  env::sim::World world_;
  Cluster cluster_;
  Clients clients_;
  Watchers watchers_;
  Nemesis nemesis_;
  Stores stores_;
  bool stores_finished_ = false;
  size_t succeeded_under_fire_ = 0;
  size_t leases_expired_ = 0;
  TrialOutcome trial_;
};

void PrintLog(const env::sim::World& world) {
  log::SetSink(
      [&world](log::Level level, std::string_view message, std::span<const log::Field> fields) {
        std::string line = fmt::format("{:10.6f} {:>3} {} {}", Seconds(world.now().since_start),
                                       world.running() != nullptr ? world.running()->name() : "-",
                                       "DIWE"[static_cast<int>(level)], message);
        for (const log::Field& f : fields) line += fmt::format(" {}={}", f.key, f.value);
        std::fprintf(stderr, "%s\n", line.c_str());
      },
      log::Level::kDebug);
}

}  // namespace

void SetLogOfRun(const env::sim::World& world, bool log) {
  if (log) return PrintLog(world);
  log::SetSink([](log::Level, std::string_view, std::span<const log::Field>) {},
               log::Level::kError);
}

RunResult ResultOf(const env::sim::World& world, Cluster& cluster, const Nemesis& nemesis,
                   const Violations& violations) {
  RunResult result;
  result.violations = violations.found();
  result.hash = world.hash();
  result.events = world.events();
  result.virtual_time = world.now().since_start;
  result.faults = nemesis.faults();
  result.faults_by_kind = nemesis.counts();
  result.entries = cluster.committed().entries().size();
  result.terms = cluster.elections().terms_with_leader();
  if (!violations.empty()) result.members = cluster.Describe();
  return result;
}

RunResult Run(const RunOptions& options, bool log) {
  if (options.workload != nullptr) {
    RunResult result = options.workload->run(options, log);
    result.workload = options.workload;
    return result;
  }
  return options.with_users ? RunWithLog<UsersRun>(options, log)
                            : RunWithLog<Simulation>(options, log);
}

}  // namespace cairn::sim

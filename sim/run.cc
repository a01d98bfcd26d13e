#include "sim/run.h"

#include <fmt/format.h>

#include <algorithm>

#include "sim/checkers/exactly_once.h"
#include "sim/checkers/leases.h"
#include "sim/checkers/linearizability.h"
#include "sim/checkers/revisions.h"
#include "sim/checkers/transactions.h"
#include "sim/checkers/watch_streams.h"
#include "sim/client.h"
#include "sim/simulation.h"
#include "sim/stores.h"
#include "sim/users_run.h"
#include "sim/watchers.h"
#include "sim/workload.h"

namespace cairn::sim {

using env::Duration;
using env::milliseconds;
using env::seconds;

namespace {

// The longest that clients ask for.
constexpr int64_t kLongestTtl = 6;

// Pending work may have to time out first: a connection, a request, a few elections.
Duration TimeoutOfKeys(const RunOptions& options) {
  return options.world.network.connect_timeout + options.request_timeout + options.election * 20 +
         seconds(10);
}

// The usual kind of run: keys, watches and leases, also in named stores.
class KeysRun final : public Simulation {
 public:
  explicit KeysRun(const RunOptions& options)
      : Simulation(options,
                   {.patience = TimeoutOfKeys(options), .seed_order = SeedOrder::kNemesisLast}) {}

 private:
  void Summarize(RunResult& result) override {
    const History& history = clients_.history();
    result.requests = history.operations().size();
    result.succeeded = history.count(Outcome::kOk);
    result.succeeded_under_fire = succeeded_under_fire_;
    result.unknown = history.count(Outcome::kUnknown) + history.count(Outcome::kOpen);
    result.damages = nemesis().damages();
    result.member_changes = nemesis().member_changes();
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
        "compared, {} repaired, {} stores{}, {} moves, {} groups closed, {} trial{}",
        Seconds(result.virtual_time), result.events, result.requests, result.succeeded,
        result.transactions, result.unknown, watchers_.events(), watchers_.resumed(),
        leases_expired_, Granted(), cluster_.version().value, result.entries, result.terms,
        nemesis().member_changes(), cluster_.hashes().compared(), cluster_.repairs(),
        result.stores.made, result.stores.lost ? " (some lost)" : "", result.stores.moved,
        result.stores.reopened, TrialName(trial_.trial),
        trial_.held || trial_.trial == Trial::kNone ? "" : " (not held)");
  }

  size_t Granted() const {
    const auto& all = clients_.history().operations();
    return static_cast<size_t>(std::count_if(all.begin(), all.end(), [](const Operation& op) {
      return op.kind == OpKind::kGrant && op.outcome == Outcome::kOk;
    }));
  }

  // Like Must, but does not check after every event. Use it for costly conditions that stay true.
  bool Eventually(Duration bound, const std::string& what, Condition done) {
    return Must(bound, what, [&] { return world_.events() % 16 == 0 && done(); });
  }
  bool Eventually(const std::string& what, Condition done) {
    return Eventually(patience(), what, done);
  }

  void SetUp() override {
    clients_.Start();
    watchers_.Start();
    // Waits for the first success before the nemesis starts, so that there is something to disturb.
    Until(options_.election * 4, [&] { return clients_.history().count(Outcome::kOk) > 0; });
  }

  void UnderFaults() override {
    stores_.Start();
    Wait(options_.safety_phase);
    // By chance, none of the faults that were drawn may have been possible.
    if (options_.AnyFault() && nemesis().faults() == 0) {
      Until(options_.safety_phase, [&] { return nemesis().faults() > 0; });
    }
    succeeded_under_fire_ = clients_.history().count(Outcome::kOk);
    stores_.Stop();
  }

  void AfterFaults() override {
    if (Recover()) cluster_.CheckMembers();
    if (violations_.empty()) FinalChecks();
    if (violations_.empty()) CheckStores();
    if (stores_.counts().lost) cluster_.excuses().Excuse("runs in which a store lost its majority");
  }

  bool FinishStores() {
    return stores_.Finish([this](const char* what, Condition done) {
      // A move has many steps, and each may wait for a snapshot or an election.
      return Must(2 * patience(), what, done);
    });
  }

  bool Recover() {
    if (!Must("no leader", [&] { return cluster_.Leader().has_value(); })) return false;
    // This saves CPU time. The stores that move have clients of their own, which go on.
    clients_.SetResting(true);
    if (!FinishStores()) return false;
    clients_.SetResting(false);
    clients_.ResetProgress();
    if (!Must("a client got no answers", [&] { return clients_.AllMadeProgress(2); })) return false;
    trial_ = TryLeadership(world_, cluster_, options_, world_.random().Fork(),
                           [this](Duration time, Condition done) { return Until(time, done); });
    if (!trial_.failure.empty()) return Stalls("leadership", trial_.failure);
    if (trial_.trial != Trial::kNone && !trial_.held) cluster_.excuses().Skip("trials of a leader");
    if (!BreakLink()) return false;
    clients_.ResetProgress();
    if (!Must("a client gets no more answers", [&] { return clients_.AllMadeProgress(1); }))
      return false;
    clients_.Stop();
    return ComeToRest() && ReadAndWatchEverything() && MendLink();
  }

  bool ComeToRest() {
    return Must("a request was not answered", [&] { return clients_.Idle(); }) &&
           // Nobody keeps leases alive any more, but a new leader may have restarted their time.
           Eventually(patience() + seconds(kLongestTtl), "a lease did not end",
                      [&] { return cluster_.NoLeases(); }) &&
           Eventually("the members did not agree on their highest common version",
                      [&] { return cluster_.AgreedOnVersion(); }) &&
           Eventually("a member did not catch up", [&] { return cluster_.CaughtUp(); }) &&
           Eventually("a member that is up to date did not stop asking for a snapshot",
                      [&] { return cluster_.NoSnapshots(); });
  }

  bool ReadAndWatchEverything() {
    if (!clients_.ReadEverything(world_.now() + patience()))
      return Stalls("liveness", "the final reads did not succeed");
    watchers_.Settle();
    // Members that rehearse a new version keep writing for a while.
    return Eventually("a watch did not get all events", [&] {
      return cluster_.CaughtUp() && watchers_.AllGiven(cluster_.revision());
    });
  }

  // Returns how many leases have expired.
  size_t CheckClients(const Clients& clients, const std::vector<Committed>& log,
                      const Reference& reference, Violations& violations) const {
    const History& history = clients.history();
    const std::map<size_t, int> applied = CheckTransactions(history, log, reference, violations);
    CheckExactlyOnce(history, applied, violations);
    CheckRevisions(history, violations);
    CheckLinearizability(history, clients.keys(), violations);
    const bool drift =
        nemesis().HasInjected(Fault::kClockDrift) || trial_.trial == Trial::kClocksApart;
    return CheckLeases(history, log, reference, drift ? options_.clock_drift_ppm_max() : 0,
                       violations);
  }

  void CheckStores() {
    for (const auto& [group, clients] : stores_.clients()) {
      const std::vector<Committed> log = cluster_.CommittedCommands(group);
      CheckClients(*clients, log, Reference(log), cluster_.checks(group).violations());
    }
  }

  void FinalChecks() {
    const History& history = clients_.history();
    const std::vector<Committed> log = cluster_.CommittedCommands();
    const Reference reference(log);
    leases_expired_ = CheckClients(clients_, log, reference, violations_);
    CheckWatchStreams(watchers_.logs(), reference, true, violations_);
    // Vacuity: a run in which too little happened shows nothing. How many requests succeeded during
    // the faults is checked over many runs: see Coverage.
    if (const size_t succeeded = history.count(Outcome::kOk); succeeded < 5)
      violations_.Report("vacuity", fmt::format("only {} requests succeeded", succeeded));
    // Clients revoke some leases. So a few may all end early, but not this many.
    if (Granted() >= 12 && leases_expired_ == 0)
      violations_.Report("vacuity", "no lease ended by itself");
    // A single watch may cover a key that nobody writes.
    if (watchers_.events() == 0 && watchers_.logs().size() >= 4 && reference.revision() > 20)
      violations_.Report("vacuity", "no watch got any events");
    if (options_.AnyFault() && nemesis().faults() == 0)
      violations_.Report("vacuity", "no fault happened");
    if (cluster_.hashes().compared() == 0)
      violations_.Report("vacuity", "no two states were compared");
  }

  Clients clients_{world_, cluster_, options_};
  Watchers watchers_{world_, cluster_, options_};
  Stores stores_{world_, cluster_, options_};
  size_t succeeded_under_fire_ = 0;
  size_t leases_expired_ = 0;
  TrialOutcome trial_;
};

}  // namespace

RunResult Run(const RunOptions& options, bool log) {
  if (options.workload != nullptr) return options.workload->run(options, log);
  return options.with_users ? RunUsers(options, log) : KeysRun(options).Go(log);
}

}  // namespace cairn::sim

#include "sim/zookeeper/run.h"

#include "sim/simulation.h"
#include "sim/zookeeper/checkers.h"
#include "sim/zookeeper/clients.h"
#include "src/services/zookeeper/machine/machine.h"
#include "src/services/zookeeper/wiring/hosted_front_end.h"

namespace cairn::sim::zk {
namespace {

class ZooKeeperRun final : public Simulation {
 public:
  ZooKeeperRun(const RunOptions& options, const Settings& settings)
      : Simulation(options, {.patience = 10 * settings.session_timeout + 40 * options.election +
                                         env::seconds(20),
                             .seed_order = SeedOrder::kMembersFirst,
                             .counted = {"dying leaders"}}),
        settings_(settings) {
    cluster_.SetExtension(
        {.adjust = [](size_t, member::MemberOptions& member) { zookeeper::AddStoreKind(member); },
         .attach = std::bind_front(&ZooKeeperRun::Serve, this)});
  }

 private:
  struct Served {
    Tap tap;
    std::unique_ptr<zookeeper::HostedFrontEnd> front_end{};
  };

  std::shared_ptr<void> Serve(size_t i, env::sim::Process& process, member::Host& host) {
    zookeeper::HostedFrontEndOptions settings{.self = cluster_.id(i), .listen = {AddressOf(i)}};
    settings.options.min_session_timeout = settings_.session_timeout;
    settings.options.linearizable_reads = settings_.linearizable_reads;
    settings.options.sweep_interval = env::milliseconds(300);
    member::HostView& home = host.OfKind(zookeeper::kStoreName);
    auto served = std::make_shared<Served>(Served{{process, home.env().network, transcripts_}});
    auto made = zookeeper::HostedFrontEnd::Make({home.executor(), home.env().files, served->tap},
                                                home, settings);
    if (process.alive()) served->front_end = *std::move(made);
    return served;
  }

  bool AllCopies(absl::FunctionRef<bool(member::GroupMember&)> holds) {
    for (size_t i = 0; i < options_.members; ++i) {
      member::GroupMember* copy = cluster_.member(i, group_);
      if (copy == nullptr || !holds(*copy)) return false;
    }
    return true;
  }

  void SetUp() override {
    const auto made = [this] {
      const member::Host* host = cluster_.process(0);
      const placement::StoreRecord* store =
          host ? host->stores().Find(zookeeper::kStoreName) : nullptr;
      if (store != nullptr) group_ = store->group;
      return group_ != kFirstGroup && AllCopies(&member::GroupMember::serves);
    };
    if (!Must("the store is not made", made)) return;
    if (options_.AnyFault()) {
      cluster_.checks(group_).SetCommandObserver(std::bind_front(&ZooKeeperRun::OnCommand, this));
    }
    clients_.StartWithFaults();
  }

  // The end of a session has reached a log. Its leader dies before, while or after it is applied.
  void OnCommand(std::string_view command) {
    if (!EndsSession(command) || !world_.random().Chance(0.3)) return;
    for (size_t i = 0; i < options_.members; ++i) {
      member::GroupMember* copy = cluster_.member(i, group_);
      env::sim::Process* process = cluster_.host(i).process();
      if (process == nullptr || copy == nullptr ||
          copy->replica().status().role != raft::Role::kLeader)
        continue;
      process->CrashAtTask(world_.random().Between(1, 20), env::sim::CrashKind::kPower);
      ++counts_["dying leaders"];
    }
  }

  void AfterFaults() override {
    cluster_.checks(group_).SetCommandObserver(nullptr);
    if (Recover() && cluster_.revision() != 1)
      violations_.Report("separation", "etcd's keys have changed");
  }

  bool Recover() {
    clients_.Heal();
    if (!BreakLink()) return false;
    clients_.ResetProgress();
    const auto working = [this] { return clients_.Stuck().empty(); };
    if (!Until(patience(), working))
      return Stalls("liveness", clients_.Stuck() + " makes no progress");
    const auto serving = [this] { return AllCopies(&member::GroupMember::serves); };
    if (!Must("a copy of the store does not serve", serving)) return false;
    clients_.KillAll();
    const auto ended = [this] {
      return AllCopies([](auto& copy) { return copy.lessor().count() == 0; });
    };
    // Leases are whole seconds, and the leader may still change.
    const env::Duration bound =
        2 * settings_.session_timeout + 4 * options_.election + env::seconds(3);
    if (!Must(bound, "an abandoned session does not end", ended)) return false;
    clients_.StartSurveyors();
    return Until(patience(), working) ||
           Stalls("liveness", clients_.Stuck() + " cannot read the tree");
  }

  void CheckHistory() override {
    clients_.KillAll();
    if (group_ == kFirstGroup) return;
    Replay replay(counts_, violations_);
    for (const Committed& entry : cluster_.CommittedCommands(group_)) replay.Apply(entry);
    const std::vector<Dialogue> dialogues = Decode(transcripts_, violations_);
    for (const Dialogue& dialogue : dialogues) {
      CheckSession(dialogue, replay, violations_);
      CheckAnswers(dialogue, replay, violations_, cluster_.excuses());
      CheckEvents(dialogue, replay.model(), violations_);
      counts_["requests"] += dialogue.exchanges.size();
      counts_["watch events"] += dialogue.events.size();
    }
    CheckFreshness(dialogues, settings_.linearizable_reads, violations_);
    const Ledger& ledger = clients_.ledger();
    CheckRecipes(ledger, dialogues, replay.model(), violations_);
    counts_["locks"] = std::ranges::count(ledger.holds, kLock, &Ledger::Hold::what);
    counts_["elections"] = std::ranges::count(ledger.holds, kElection, &Ledger::Hold::what);
    counts_["passed barriers"] = ledger.passages.size();
    counts_["taken items"] = ledger.taken.size();
  }

  const Settings settings_;
  std::deque<Transcript> transcripts_;
  Clients clients_{world_, options_, settings_.session_timeout};
  GroupId group_ = kFirstGroup;  // that of the store, once it is made
};

}  // namespace

RunResult RunZooKeeper(const RunOptions& options, const Settings& settings, bool log) {
  return ZooKeeperRun(options, settings).Go(log);
}

}  // namespace cairn::sim::zk

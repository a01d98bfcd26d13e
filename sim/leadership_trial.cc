#include "sim/leadership_trial.h"

#include <algorithm>
#include <memory>
#include <optional>
#include <vector>

#include "src/cluster/membership/commands.h"

namespace cairn::sim {

const char* TrialName(Trial trial) {
  static constexpr const char* kNames[kTrials] = {
      "no",     "disk-hangs",   "hears-nobody",    "successor-is-cut-off",
      "sleeps", "clocks-apart", "removal-is-stuck"};
  return kNames[static_cast<int>(trial)];
}

namespace {

using UntilRef = absl::FunctionRef<bool(env::Duration, absl::FunctionRef<bool()>)>;

Trial Choose(const RunOptions& options, Random& random) {
  // This is the hardest test for leases, but only one run in many reveals a bug.
  if (options.leader_leases && random.Chance(0.4)) return Trial::kClocksApart;
  const auto trial = static_cast<Trial>(random.Below(kTrials));
  // Without check-quorum, nothing makes a deaf leader step down. Without leases, clocks do not
  // matter.
  if (trial == Trial::kHearsNobody && !options.check_quorum) return Trial::kDiskHangs;
  return trial == Trial::kClocksApart && !options.leader_leases ? Trial::kSleeps : trial;
}

// The members are changing, or will change as soon as a new one has caught up. The voters, and so
// the majority, could then change during the trial.
bool MembersChange(member::GroupMember& leader) {
  const raft::NodeStatus status = leader.replica().status();
  return !status.conf_committed || !status.conf.voters_outgoing.empty() ||
         std::ranges::any_of(leader.cluster().Members(),
                             [](const membership::Member& m) { return m.joining; });
}

// All voters are healthy and closely follow one leader, and any one of them can be missing. A
// rejoining member does not vote, so without it and the leader there would be no majority.
bool AllFollow(Cluster& cluster) {
  const std::optional<size_t> leader = cluster.Leader();
  if (!leader) return false;
  const raft::NodeStatus leading = cluster.member(*leader)->replica().status();
  const std::vector<size_t> voters = cluster.Voters();
  if (voters.size() < 3 || MembersChange(*cluster.member(*leader))) return false;
  if (std::ranges::find(voters, *leader) == voters.end()) return false;
  // A member that needs a snapshot acknowledges nothing until it has one.
  if (std::ranges::any_of(leading.peers,
                          [](const raft::PeerStatus& p) { return p.needs_snapshot; })) {
    return false;
  }
  for (const size_t i : voters) {
    if (cluster.member(i) == nullptr || !cluster.member(i)->replica().health().ok()) return false;
    const raft::NodeStatus status = cluster.member(i)->replica().status();
    if (status.leader != leading.id || status.term != leading.term || status.pleading) return false;
    if (status.conf.voters != leading.conf.voters) return false;
    if (status.stable_index + 50 < leading.commit_index) return false;
  }
  return true;
}

bool StaysTooSmall(Cluster& cluster) {
  const std::optional<size_t> leader = cluster.Leader();
  return leader && cluster.Voters().size() < 3 && !MembersChange(*cluster.member(*leader));
}

// Enough for a failed attempt and for split elections.
env::Duration Soon(const RunOptions& options) { return 10 * options.election + env::seconds(2); }

bool AnotherLeads(Cluster& cluster, size_t than) {
  const std::optional<size_t> now = cluster.Leader();
  return now.has_value() && now != than;
}

// Picks a voter other than `leader`.
size_t Successor(Cluster& cluster, size_t leader, Random& random) {
  std::vector<size_t> others = cluster.Voters();
  std::erase(others, leader);
  return others[random.Below(others.size())];
}

// Transfers leadership to a member that cannot be reached.
TrialOutcome TransferToUnreachable(env::sim::World& world, Cluster& cluster,
                                   const RunOptions& options, size_t leader, size_t to,
                                   UntilRef until) {
  env::sim::Host& host = cluster.host(leader);
  world.network().Block(host, cluster.host(to));
  world.network().Block(cluster.host(to), host);
  const auto answer = std::make_shared<std::optional<Status>>();
  cluster.Post(leader, kFirstGroup,
               [id = cluster.id(to), answer](env::Executor&, member::GroupMember* copy) {
                 if (copy != nullptr) {
                   copy->replica().TransferLeadership(id,
                                                      [answer](const Status& s) { *answer = s; });
                 }
               });
  // The leader gives up after an election timeout. An answer that has arrived by now is a refusal.
  until(options.election / 10, [] { return false; });
  TrialOutcome outcome{Trial::kSuccessorIsCutOff, !answer->has_value(), {}};
  const size_t before = cluster.committed().entries().size();
  const bool ok =
      until(Soon(options), [&] { return cluster.committed().entries().size() > before; });
  world.network().HealAll();
  if (!ok) outcome.failure = "a hand-over that cannot be holds up everything";
  return outcome;
}

// Cuts `one` off from all other members in both directions. Clients still reach everyone.
void CutOff(env::sim::World& world, Cluster& cluster, size_t one) {
  for (size_t i = 0; i < cluster.size(); ++i) {
    if (i == one) continue;
    world.network().Block(cluster.host(i), cluster.host(one));
    world.network().Block(cluster.host(one), cluster.host(i));
  }
}

// The leader sleeps for longer than a new leader waits before it ends leases. It is cut off, so
// when it wakes up it sees requests from clients but does not learn who leads. Without suspension,
// its clock keeps running meanwhile.
TrialOutcome Sleep(env::sim::World& world, Cluster& cluster, const RunOptions& options,
                   size_t leader, bool suspend, env::Duration length, UntilRef until) {
  TrialOutcome outcome{Trial::kSleeps, true, {}};
  CutOff(world, cluster, leader);
  if (suspend) {
    cluster.host(leader).process()->Suspend();
  } else {
    cluster.host(leader).process()->Pause();
  }
  if (!until(Soon(options), [&] { return AnotherLeads(cluster, leader); }))
    outcome.failure = "nobody else leads while the leader sleeps";
  until(length, [] { return false; });
  if (env::sim::Process* process = cluster.host(leader).process(); process != nullptr)
    process->Resume();
  until(options.election, [] { return false; });
  world.network().HealAll();
  return outcome;
}

// The leader's clock runs as slowly, and all others as fast, as the lease settings allow. Then the
// leader is cut off from the others, while clients keep sending requests to all of them.
TrialOutcome DriftApart(env::sim::World& world, Cluster& cluster, const RunOptions& options,
                        size_t leader, UntilRef until) {
  TrialOutcome outcome{Trial::kClocksApart, true, {}};
  for (size_t i = 0; i < cluster.size(); ++i) {
    const int64_t most = options.clock_drift_ppm_max();
    cluster.host(i).SetClockRate(i == leader ? -most : most);
  }
  until(options.election, [] { return false; });
  CutOff(world, cluster, leader);
  if (!until(Soon(options), [&] { return AnotherLeads(cluster, leader); }))
    outcome.failure = "nobody else leads while the leader is cut off";
  until(2 * options.election, [] { return false; });
  world.network().HealAll();
  for (size_t i = 0; i < cluster.size(); ++i) cluster.host(i).SetClockRate(0);
  return outcome;
}

// A voter is to be removed while half of the other voters are cut off. With the voter there is
// still a majority; without it there is none.
TrialOutcome RemoveInVain(env::sim::World& world, Cluster& cluster, const RunOptions& options,
                          size_t leader, Random& random, UntilRef until) {
  TrialOutcome outcome{Trial::kRemovalIsStuck, false, {}};
  std::vector<size_t> others = cluster.Voters();
  if (others.size() % 2 == 0) return outcome;  // a majority would be left
  std::erase(others, leader);
  std::swap(others.front(), others[random.Below(others.size())]);
  const auto cut_off = [&] {
    for (size_t i = 1; i <= others.size() / 2; ++i) CutOff(world, cluster, others[i]);
  };
  // They may be cut off shortly before the change, when nobody has noticed yet.
  const bool before_it = random.Chance(0.5);
  if (before_it) {
    cut_off();
    until(env::Duration(random.Below(options.election.count())), [] { return false; });
  }
  const std::string command = membership::RemoveCommand(cluster.id(others.front()));
  const auto answer = std::make_shared<std::optional<Status>>();
  env::sim::Process* process = cluster.host(leader).process();
  const env::Time deadline = process->Now() + options.request_timeout;
  cluster.Post(
      leader, kFirstGroup, [command, deadline, answer](env::Executor&, member::GroupMember* copy) {
        if (copy != nullptr) {
          copy->replica().ProposeConfChange(
              command, deadline, [answer](const Result<std::string>& r) { *answer = r.status(); });
        }
      });
  const auto status = [&] {
    member::GroupMember* member = cluster.member(leader);
    return member == nullptr ? raft::NodeStatus() : member->replica().status();
  };
  const LogIndex before = status().conf_index;
  until(options.election, [&] { return status().conf_index > before || answer->has_value(); });
  const LogIndex change = status().conf_index;
  outcome.held = change > before && !answer->has_value();  // otherwise refused, or deposed
  if (!before_it && outcome.held) cut_off();
  const bool ok =
      !outcome.held || until(Soon(options), [&] { return status().commit_index > change; });
  world.network().HealAll();
  if (!ok) outcome.failure = "a removal that cannot be holds up everything";
  return outcome;
}

}  // namespace

TrialOutcome TryLeadership(env::sim::World& world, Cluster& cluster, const RunOptions& options,
                           Random random, UntilRef until) {
  const Trial trial = Choose(options, random);
  TrialOutcome outcome{trial, false, {}};
  if (trial == Trial::kNone) return outcome;
  const env::Duration soon = Soon(options);
  // If a member is still busy with the effects of the faults, the trial is skipped.
  const auto decided = [&] { return AllFollow(cluster) || StaysTooSmall(cluster); };
  if (!until(soon, decided) || !AllFollow(cluster)) return outcome;
  const std::optional<size_t> leader = cluster.Leader();
  if (trial == Trial::kSuccessorIsCutOff) {
    const size_t to = Successor(cluster, *leader, random);
    return TransferToUnreachable(world, cluster, options, *leader, to, until);
  }
  if (trial == Trial::kSleeps) {
    const env::Duration length = env::seconds(1) + env::Duration(random.Below(2'000'000'000));
    return Sleep(world, cluster, options, *leader, random.Chance(0.5), length, until);
  }
  if (trial == Trial::kRemovalIsStuck) {
    return RemoveInVain(world, cluster, options, *leader, random, until);
  }
  if (trial == Trial::kClocksApart) return DriftApart(world, cluster, options, *leader, until);
  outcome.held = true;
  env::sim::Host& host = cluster.host(*leader);
  const auto another = [&] { return AnotherLeads(cluster, *leader); };
  if (trial == Trial::kDiskHangs) {
    const env::Time end = world.now() + soon;
    host.disk().faults().hangs_until = end;
    const bool ok = until(soon, another);
    host.disk().faults() = {};
    if (ok)
      until(end - world.now(), [] { return false; });  // operations that already hang finish first
    if (!ok) outcome.failure = "a leader whose disk hangs goes on leading";
    return outcome;
  }
  for (size_t i = 0; i < cluster.size(); ++i) {
    if (i != *leader) world.network().Block(cluster.host(i), host);
  }
  if (!until(soon, another)) outcome.failure = "a leader that hears nobody goes on leading";
  world.network().HealAll();
  return outcome;
}

}  // namespace cairn::sim

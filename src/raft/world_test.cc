// Small random worlds of a few nodes. A seed determines the order of all steps: ready, write,
// message, tick, crash, cut. Messages are lost, duplicated and reordered, and crashes lose what was
// not durable. The Oracle and every node's Invariants check each step. Then the faults stop, and
// the cluster must make progress within a time limit.
//
// A failure prints its seed. To choose seeds, set one of these:
//
//   CAIRN_RAFT_SEED=<seed>    replays this seed alone
//   CAIRN_RAFT_SEEDS=<n>      runs n seeds
//   CAIRN_RAFT_SEEDS=<a..b>   runs the seeds from a to b
#include <gtest/gtest.h>

#include <algorithm>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/random.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/raft/testing/cluster.h"
#include "src/raft/testing/describe.h"
#include "src/raft/testing/oracle.h"
#include "src/raft/tracker/tracker.h"

namespace cairn::raft::world_test {
namespace {

using testing::Cluster;
using testing::Disk;
using testing::Node;
using testing::Oracle;

uint64_t g_seed = 0;

// A violation fails a CHECK, which aborts, so the seed must be printed during the abort.
void PrintSeed(int) {
  char line[128];
  const int n = std::snprintf(line, sizeof line, "replay: CAIRN_RAFT_SEED=%llu raft_world_test\n",
                              static_cast<unsigned long long>(g_seed));
  std::fwrite(line, 1, static_cast<size_t>(n), stderr);
}

// What happened over all seeds. A run without faults proves nothing, so the test checks these
// numbers.
struct Totals {
  size_t committed = 0, leaders = 0, reads = 0, crashes = 0, lost = 0, doubled = 0, log_reads = 0,
         compactions = 0, proposals_refused = 0, conf_changes = 0, joint = 0, undone = 0,
         conf_refused = 0, transfers = 0, snapshots = 0, lease_reads = 0, forgotten = 0,
         deposed = 0, noted = 0;
};

class World {
 public:
  World(uint64_t seed, Totals& totals)
      : random_(seed), totals_(totals), cluster_(DrawConfig(seed), DrawConf()), oracle_(cluster_) {
    cluster_.set_watcher(&oracle_);
    loss_ = random_.Chance(0.5) ? 0.0 : random_.Double() * 0.2;
    doubling_ = random_.Chance(0.5) ? 0.0 : random_.Double() * 0.2;
    reordering_ = random_.Chance(0.5) ? 0.0 : random_.Double();
    crash_ = random_.Chance(0.3) ? 0 : random_.Between(1, 6);
    cut_ = random_.Chance(0.3) ? 0 : random_.Between(1, 14);
    slow_disk_ = random_.Chance(0.3);
    differ_ = Timed() && random_.Chance(0.6);
    for (const NodeId id : ids_) {
      Configure(id);
      // In worlds with a witness, some of the nodes that may join are witnesses too.
      const bool spare = !conf_change::Holds(first_, id);
      cluster_.Add(id, Disk{}, LogIndex(0),
                   spare && !first_.witnesses.empty() && random_.Chance(0.5));
    }
    if (random_.Chance(0.5)) change_ = random_.Between(4, 40);
    // A node that forgets its data needs a majority without itself.
    forgets_ = change_ == 0 && first_.voters.size() >= 3 && first_.voters_outgoing.empty() &&
               random_.Chance(0.7);
    if (random_.Chance(0.3)) transfer_ = random_.Between(1, 6);
    cut_ahead_ = random_.Chance(0.5) ? 0.0 : random_.Double();
    if (random_.Chance(0.5)) held_up_ = random_.Double();
    for (const NodeId id : ids_) clocks_[id] = {.rate = random_.Between(95, 104), .due = 0};
  }

  void Run(int steps) {
    for (int i = 0; i < steps; ++i) Act();
    Recover();
    totals_.committed += oracle_.committed();
    for (const Node& n : cluster_.nodes()) totals_.noted += n.witness && n.disk.base != EntryId();
    totals_.leaders += oracle_.leaders();
    totals_.reads += oracle_.reads_answered();
  }

 private:
  Config DrawConfig(uint64_t seed) {
    Config config;
    config.seed = seed;
    config.heartbeat_ticks = static_cast<uint32_t>(random_.Between(1, 3));
    config.election_ticks = config.heartbeat_ticks + static_cast<uint32_t>(random_.Between(4, 12));
    config.election_spread_ticks = config.election_ticks;
    config.pre_vote = random_.Chance(0.6);
    config.check_quorum = random_.Chance(0.6);
    config.check_invariants = true;
    // Small limits, so that the runs reach them.
    config.max_append_bytes = random_.Chance(0.5) ? 80 : 4000;
    config.max_inflight_messages = static_cast<uint32_t>(random_.Between(1, 8));
    config.max_inflight_bytes = random_.Between(100, 2000);
    config.max_uncommitted_bytes = random_.Between(100, 2000);
    config.max_committed_bytes = random_.Between(50, 1000);
    config.max_cache_bytes = random_.Chance(0.5) ? 0 : random_.Between(0, 500);
    config.max_pending_reads = 20;
    config.witness_after_ticks = static_cast<uint32_t>(random_.Below(5));
    config.max_early_bytes = random_.Chance(0.3) ? 0 : random_.Between(100, 4000);
    if (config.check_quorum && random_.Chance(0.4)) {
      config.vote_promise = config.election_ticks * kLeaseTick;
    }
    return config;
  }

  // In some worlds, the lease settings of a node differ each time it starts.
  void Configure(NodeId id) {
    if (!differ_) return;
    Config config = cluster_.config();
    if (random_.Chance(0.4)) {
      config.election_ticks =
          config.heartbeat_ticks + static_cast<uint32_t>(random_.Between(2, 16));
    }
    config.vote_promise = random_.Chance(0.4) ? 0 : config.election_ticks * kLeaseTick;
    cluster_.Configure(id, config);
  }

  ConfState DrawConf() {
    const uint64_t kinds[] = {1, 2, 3, 3, 3, 3, 4, 5, 5};
    const uint64_t voters = kinds[random_.Below(std::size(kinds))];
    const uint64_t learners = random_.Chance(0.2) ? 1 : 0;
    const uint64_t spares = random_.Chance(0.5) ? random_.Between(1, 3) : 0;  // may join later
    ConfState conf;
    for (uint64_t i = 1; i <= voters + learners + spares; ++i) {
      ids_.emplace_back(i);
      if (i <= voters + learners) (i <= voters ? conf.voters : conf.learners).emplace_back(i);
    }
    if (voters >= 3 && random_.Chance(0.1)) conf.voters_outgoing = {NodeId(1), NodeId(2)};
    if (voters >= 2 && random_.Chance(0.35)) conf.witnesses = {NodeId(voters)};
    first_ = conf;
    return conf;
  }

  NodeId AnyNode() { return ids_[random_.Below(ids_.size())]; }

  void Act() {
    const NodeId id = AnyNode();
    const uint64_t roll = random_.Below(1000);
    if (roll < 300) {
      cluster_.TakeReady(id);
    } else if (roll < (slow_disk_ ? 350u : 500u)) {
      cluster_.CompleteWrite(id);
    } else if (roll < 750) {
      ActOnNetwork();
    } else if (roll < 850) {
      Tick(id);
    } else if (roll < 930) {
      Propose(id);
    } else if (roll < 950) {
      Read(random_.Chance(0.5) ? AnyLeader().value_or(id) : id);
    } else if (roll < 970) {
      if (cluster_.AnswerLogRead(id)) ++totals_.log_reads;
    } else if (roll < 970 + crash_) {
      CrashOrRestart(id);
    } else if (roll < 976 + cut_) {
      CutOrHeal(id);
    } else if (roll < 990) {
      FlushAndCompact(id);
    } else if (roll < 992) {
      cluster_.Step(id, Campaign{});
    }
    if (random_.Below(20) == 0 && cluster_.OfferSnapshot(id)) ++totals_.snapshots;
    if (random_.Below(20) == 0) cluster_.FinishFetch(id, random_.Chance(0.8));
    if (random_.Below(1000) < change_) ChangeConf();
    if (random_.Below(1000) < transfer_) Transfer(id);
    if (Timed() && random_.Below(1000) < 2) Depose();
  }

  // The other nodes do all they can to elect a new leader, some of them after a restart. Almost no
  // time passes for the old leader, which they cannot reach. It must not serve reads under its
  // lease after that.
  void Depose() {
    const std::optional<NodeId> old = AnyLeader();
    if (!old.has_value()) return;
    Isolate(*old);
    time_ += random_.Below(cluster_.config().election_ticks * kLeaseTick);
    for (const NodeId id : ids_) {
      AdvanceClock(id);
      if (id == *old || !cluster_.up(id) || !random_.Chance(0.5)) continue;
      cluster_.Crash(id, random_.Below(cluster_.node(id).pending.size() + 1));
      Configure(id);
      cluster_.Restart(id);
    }
    for (const NodeId id : ids_) {
      if (id != *old) cluster_.Step(id, Campaign{});
      cluster_.Run();
    }
    if (const NodeId now = cluster_.leader(); now != *old && now != kNobody) ++totals_.deposed;
    Read(*old);
    cluster_.TakeReady(*old);
  }

  // With leases there is a common time, and clocks that run at different rates within the
  // configured bound. Otherwise the ticks of each node come at random.
  bool Timed() { return cluster_.config().vote_promise > 0; }
  void Tick(NodeId id) {
    if (!Timed()) return cluster_.Step(id, raft::Tick{});
    time_ += random_.Between(1, 100);
    for (const NodeId node : ids_) {
      if (!random_.Chance(held_up_)) AdvanceClock(node);
    }
  }

  void TellClock(NodeId id) { cluster_.Step(id, Clock{time_ * clocks_[id].rate / 100}); }

  // As in the replica: after a delay, a node first handles the messages that arrived meanwhile.
  // Then it catches up on the missed ticks, but on no more than a heartbeat's worth.
  void AdvanceClock(NodeId id) {
    TellClock(id);
    NodeClock& c = clocks_[id];
    const uint64_t shown = cluster_.node(id).clock;
    if (!cluster_.up(id)) c.due = shown + kLeaseTick;
    if (c.due > shown) return;
    const uint64_t missed = 1 + (shown - c.due) / kLeaseTick;
    for (uint64_t i = std::min<uint64_t>(missed, cluster_.config().heartbeat_ticks); i > 0; --i) {
      cluster_.Step(id, raft::Tick{});
    }
    c.due += missed * kLeaseTick;
  }

  void Deliver(size_t i) {
    const NodeId to = cluster_.network()[i].to;
    if (Timed() && cluster_.Find(to) != nullptr) TellClock(to);
    cluster_.Deliver(i);
  }

  // A random change of one to three nodes. Sometimes it finishes or undoes a change instead.
  void ChangeConf() {
    const std::optional<NodeId> leader = AnyLeader();
    if (!leader.has_value()) return;
    if (random_.Chance(0.15)) {
      totals_.undone += cluster_.UndoConf(*leader).ok();
      return;
    }
    const ConfState conf = cluster_.node(*leader).raw->status().conf;
    ConfProposal proposal;
    proposal.transition = random_.Chance(0.6)   ? Transition::kShortest
                          : random_.Chance(0.5) ? Transition::kJoint
                                                : Transition::kStayJoint;
    if (random_.Chance(0.8)) {
      for (uint64_t n = random_.Between(1, 3); n > 0; --n) {
        const NodeId id = AnyNode();
        auto kind = static_cast<ConfChangeKind>(random_.Below(3));
        if (cluster_.node(id).witness && !conf_change::Holds(conf, id)) {
          kind = ConfChangeKind::kAddWitness;
        }
        proposal.changes.push_back({kind, id});
      }
    }
    const bool ok = cluster_.ChangeConf(*leader, proposal).ok();
    ++(ok ? totals_.conf_changes : totals_.conf_refused);
    if (ok && !cluster_.node(*leader).raw->status().conf.voters_outgoing.empty()) ++totals_.joint;
  }

  void Transfer(NodeId id) {
    if (random_.Chance(0.3)) return cluster_.Step(id, DiskStalled{random_.Chance(0.5)});
    if (random_.Chance(0.2)) return cluster_.Step(id, PeerLost{AnyNode()});
    if (random_.Chance(0.2)) return LoseData(id);
    const NodeId leader = AnyLeader().value_or(id);
    cluster_.Step(leader, TransferLeadership{random_.Chance(0.3) ? kNobody : AnyNode()});
    ++totals_.transfers;
  }

  // Loses data, or makes it available again.
  void LoseData(NodeId id) {
    if (!cluster_.up(id)) return;
    Restriction restriction;
    const uint64_t last = cluster_.node(id).raw->status().last_index.value;
    if (last > 0 && random_.Chance(0.6)) {
      restriction = {.may_lead = false, .lost_from = LogIndex(random_.Between(1, last))};
    }
    cluster_.Step(id, restriction);
  }

  void Read(NodeId id) {
    const bool leased = cluster_.up(id) && cluster_.node(id).raw->status().lease_valid;
    totals_.lease_reads += leased;
    cluster_.Read(id, ReadId(++last_read_));
  }

  void Propose(NodeId id) {
    const std::string data = "value " + std::to_string(++last_value_);
    const Result<EntryId> r = cluster_.Propose(id, SharedBytes::Copy(data));
    if (!r.ok() && r.status().code() == StatusCode::kResourceExhausted) ++totals_.proposals_refused;
  }

  void ActOnNetwork() {
    auto& network = cluster_.network();
    if (network.empty()) return;
    const size_t i = random_.Chance(reordering_) ? random_.Below(network.size()) : 0;
    if (random_.Chance(loss_)) {
      network.erase(network.begin() + static_cast<std::ptrdiff_t>(i));
      ++totals_.lost;
      return;
    }
    if (random_.Chance(doubling_)) {
      const Message copy = network[i];
      network.insert(
          network.begin() + static_cast<std::ptrdiff_t>(random_.Below(network.size() + 1)), copy);
      ++totals_.doubled;
      Deliver(std::min(i, network.size() - 1));
      return;
    }
    Deliver(i);
  }

  void CrashOrRestart(NodeId id) {
    if (!cluster_.up(id)) {
      Configure(id);
      return cluster_.Restart(id);
    }
    if (random_.Chance(0.3)) return;  // keeps more nodes up than down
    cluster_.Crash(id, random_.Below(cluster_.node(id).pending.size() + 1));
    ++totals_.crashes;
    if (!forgets_ || !random_.Chance(0.5)) return;
    // Only one node at a time may forget its data. Otherwise no node might be left that remembers
    // it.
    if (std::ranges::any_of(cluster_.nodes(),
                            [id](const Node& n) { return n.id != id && n.rejoin_nonce != 0; })) {
      return;
    }
    if (MayHaveTheOnlyCopy(cluster_.node(id))) return;
    cluster_.Forget(id);
    ++totals_.forgotten;
  }

  // With a witness, a committed entry may be on a single disk. Its loss stops the group for good.
  bool MayHaveTheOnlyCopy(const Node& n) {
    if (first_.witnesses.empty() || n.witness) return false;
    const EntryId last = n.disk.entries.empty() ? n.disk.base : n.disk.entries.back().id();
    return std::ranges::none_of(first_.voters, [&](NodeId id) {
      const Node& other = cluster_.node(id);
      return id != n.id && !other.witness && other.disk.Holds(last);
    });
  }

  void CutOrHeal(NodeId id) {
    if (random_.Chance(0.5)) return cluster_.Heal();
    if (random_.Chance(0.5)) return Isolate(AnyLeader().value_or(id));
    const NodeId other = AnyNode();
    cluster_.Cut(id, other);
    if (random_.Chance(0.5)) cluster_.Cut(other, id);
  }

  void Isolate(NodeId id) {
    for (const NodeId other : ids_) {
      cluster_.Cut(id, other);
      cluster_.Cut(other, id);
    }
  }

  // Any node that considers itself leader, including deposed ones.
  std::optional<NodeId> AnyLeader() {
    std::vector<NodeId> leaders;
    for (const Node& n : cluster_.nodes()) {
      if (n.raw != nullptr && n.raw->role() == Role::kLeader) leaders.push_back(n.id);
    }
    if (leaders.empty()) return std::nullopt;
    return leaders[random_.Below(leaders.size())];
  }

  // As in the replica: an entry is compacted only after the state machine has it durably and, in
  // most cases, after every member holds it.
  void FlushAndCompact(NodeId id) {
    if (!cluster_.up(id)) return;
    if (random_.Chance(0.7)) cluster_.Flush(id);
    const Node& n = cluster_.node(id);
    const NodeStatus s = n.raw->status();
    LogIndex upto = n.applied_durable;
    if (!random_.Chance(cut_ahead_)) upto = std::min(upto, s.everywhere);
    if (upto < s.first_index) return;
    cluster_.Compact(id, LogIndex(random_.Between(s.first_index.value, upto.value)));
    ++totals_.compactions;
  }

  // The faults end. Within a time limit there must be a leader, a new proposal must be committed,
  // and all nodes must apply it.
  void Recover() {
    cluster_.Heal();
    for (const NodeId id : ids_) {
      if (!cluster_.up(id)) cluster_.Restart(id);
      cluster_.Step(id, DiskStalled{false});
      cluster_.Step(id, Restriction{});
    }
    cluster_.Run();
    const int bound = static_cast<int>(cluster_.config().election_ticks) * 20 + 200;
    std::optional<EntryId> last;
    for (int tick = 0; tick < bound; ++tick) {
      time_ += kLeaseTick;
      for (const NodeId id : ids_) {
        Timed() ? AdvanceClock(id) : cluster_.Step(id, raft::Tick{});
        cluster_.Flush(id);  // otherwise there might be nothing to take a snapshot of
      }
      cluster_.Run();
      const NodeId leader = cluster_.leader();
      if (leader == kNobody) continue;
      if (last.has_value() && AllApplied(*last, cluster_.node(leader).raw->status().conf)) return;
      if (last.has_value() && cluster_.node(leader).raw->TermAt(last->index) == last->term)
        continue;
      const Result<EntryId> r = cluster_.Propose(leader, SharedBytes::Copy("last"));
      if (r.ok()) last = *r;
      cluster_.Run();
    }
    for (const Node& n : cluster_.nodes()) PrintNode(n);
    CHECK(false, "no progress after the faults stopped");
  }

  static void PrintNode(const Node& n) {
    const NodeStatus s = n.raw->status();
    std::fprintf(
        stderr,
        "node %llu: %s term %llu leader %llu log %llu..%llu stable %llu commit %llu applied %llu\n",
        U(n.id), testing::Describe(s.role).c_str(), U(s.term), U(s.leader), U(s.first_index),
        U(s.last_index), U(s.stable_index), U(s.commit_index), U(s.applied_index));
    std::fprintf(stderr, "  %s%s\n", testing::Describe(s.conf).c_str(),
                 s.conf_committed ? "" : ", not committed");
    for (const PeerStatus& p : s.peers) {
      std::fprintf(stderr, "  peer %llu: %s match %llu next %llu\n", U(p.id),
                   testing::Describe(p.state).c_str(), U(p.match), U(p.next));
    }
  }
  template <class T>
  static unsigned long long U(T v) {
    return v.value;
  }

  bool AllApplied(EntryId id, const ConfState& conf) {
    return std::ranges::all_of(tracker::Members(conf), [&](NodeId member) {
      const Node& n = cluster_.node(member);
      if (n.witness) return n.rejoin_nonce == 0;
      return n.applied.size() >= id.index.value && n.applied[id.index.value - 1].term == id.term;
    });
  }

  Random random_;
  Totals& totals_;
  std::vector<NodeId> ids_;
  ConfState first_;
  Cluster cluster_;
  Oracle oracle_;
  struct NodeClock {
    uint64_t rate = 100;  // percent of real time
    uint64_t due = 0;     // next tick
  };
  static constexpr uint64_t kLeaseTick = 100;
  std::map<NodeId, NodeClock> clocks_;
  uint64_t time_ = 0;
  double loss_ = 0, doubling_ = 0, reordering_ = 0, cut_ahead_ = 0, held_up_ = 0;
  uint64_t crash_ = 0, cut_ = 0, change_ = 0, transfer_ = 0;
  bool slow_disk_ = false, forgets_ = false, differ_ = false;
  uint64_t last_value_ = 0, last_read_ = 0;
};

TEST(WorldTest, RandomSeeds) {
  std::signal(SIGABRT, PrintSeed);
  uint64_t first = 1, count = 600;
  const char* one = std::getenv("CAIRN_RAFT_SEED");
  if (one != nullptr) {
    first = std::strtoull(one, nullptr, 10);
    count = 1;
  } else if (const char* n = std::getenv("CAIRN_RAFT_SEEDS")) {
    char* end = nullptr;
    count = std::strtoull(n, &end, 10);
    if (std::string_view(end).starts_with("..")) {  // first..last
      first = count;
      count = std::strtoull(end + 2, nullptr, 10) - first + 1;
    }
  }
  Totals totals;
  for (uint64_t i = 0; i < count; ++i) {
    g_seed = first + i;
    World(g_seed, totals).Run(6000);
  }
  std::signal(SIGABRT, SIG_DFL);
  std::printf(
      "committed %zu leaders %zu reads %zu crashes %zu lost %zu doubled %zu log reads %zu "
      "compactions %zu refused %zu configurations %zu joint %zu undone %zu refused %zu transfers "
      "%zu snapshots %zu lease reads %zu forgotten %zu deposed %zu noted %zu\n",
      totals.committed, totals.leaders, totals.reads, totals.crashes, totals.lost, totals.doubled,
      totals.log_reads, totals.compactions, totals.proposals_refused, totals.conf_changes,
      totals.joint, totals.undone, totals.conf_refused, totals.transfers, totals.snapshots,
      totals.lease_reads, totals.forgotten, totals.deposed, totals.noted);
  if (one != nullptr) return;
  EXPECT_GT(totals.committed, count * 10);
  EXPECT_GT(totals.leaders, count * 2);
  EXPECT_GT(totals.reads, count / 2);
  EXPECT_GT(totals.crashes, count / 2);
  EXPECT_GT(totals.lost, count);
  EXPECT_GT(totals.doubled, count);
  EXPECT_GT(totals.log_reads, count);
  EXPECT_GT(totals.compactions, count / 2);
  EXPECT_GT(totals.proposals_refused, 0u);
  EXPECT_GT(totals.conf_changes, count / 2);
  EXPECT_GT(totals.joint, count / 6);
  EXPECT_GT(totals.undone, count / 10);
  EXPECT_GT(totals.conf_refused, count);
  EXPECT_GT(totals.transfers, count);
  EXPECT_GT(totals.snapshots, count / 10);
  EXPECT_GT(totals.lease_reads, count / 2);
  EXPECT_GT(totals.forgotten, count / 10);
  EXPECT_GT(totals.noted, count / 10);
  EXPECT_GT(totals.deposed, count / 100);
}

}  // namespace
}  // namespace cairn::raft::world_test

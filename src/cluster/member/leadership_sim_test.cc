// Three members as shipped, in simulated time. Leadership is transferred on request, and because a
// leader is not fit to lead, while clients write through all members.
#include <gtest/gtest.h>

#include <array>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/member/trio_harness.h"
#include "src/store/mvcc/files/forwarding_files.h"

namespace cairn::member::leadership_sim_test {
namespace {

using env::Duration;
using env::milliseconds;
using env::seconds;
using env::Time;

constexpr size_t kMembers = TrioBase::kMembers;
constexpr Duration kElection = milliseconds(1000);

// The state's files on a separate disk, which can be made to hang.
class HangingFiles final : public mvcc::ForwardingFiles {
 public:
  HangingFiles(std::unique_ptr<mvcc::SortedFiles> files, env::sim::Process& process,
               const Time& until)
      : ForwardingFiles(std::move(files)), process_(process), until_(until) {}
  std::unique_ptr<Batch> NewBatch() override {
    if (process_.Moment() < until_) process_.Spend(until_ - process_.Moment());
    return ForwardingFiles::NewBatch();
  }

 private:
  env::sim::Process& process_;
  const Time& until_;
};

class Trio : private TrioBase {
 public:
  using Adjust = std::function<void(size_t, MemberOptions&)>;
  explicit Trio(
      uint64_t seed, Adjust adjust = [](size_t, MemberOptions&) {})
      : TrioBase(seed, WholeWrites()), adjust_(std::move(adjust)) {
    for (size_t i = 0; i < kMembers; ++i) Start(i);
  }
  ~Trio() { End(); }
  using TrioBase::Cut;
  using TrioBase::Until;

  // Sockets accept whole writes here. After a partial write, a sender waits for an acknowledgement.
  // A leader that receives nothing could then not send either.
  static env::sim::WorldOptions WholeWrites() {
    env::sim::WorldOptions options;
    options.network.short_write_chance = 0;
    return options;
  }

  void Start(size_t i) {
    TrioBase::Start(i, [this, i](MemberOptions& o, env::sim::Process& process) {
      o.files.open = [this, i, &process, open = o.files.open](env::FileSystem& files,
                                                              const std::string& folder) {
        auto opened = open(files, folder);
        if (opened.ok()) {
          *opened = std::make_unique<HangingFiles>(std::move(*opened), process, state_hangs_[i]);
        }
        return opened;
      };
      o.wal.segment_bytes = 256 << 10;
      o.replica.heartbeat_interval = milliseconds(100);
      o.replica.election_timeout = kElection;
      adjust_(i, o);
    });
    world_.RunFor(Duration(0));
    EXPECT_TRUE(opened_[i].ok()) << opened_[i];
  }

  std::optional<size_t> Leader() {
    std::optional<size_t> leader;
    Term highest;
    for (size_t i = 0; i < kMembers; ++i) {
      if (members_[i] == nullptr) continue;
      const raft::NodeStatus status = members_[i]->replica().status();
      if (status.role != raft::Role::kLeader || status.term < highest) continue;
      highest = status.term;
      leader = i;
    }
    return leader;
  }
  // The leader, once all members follow it.
  size_t Settled() {
    size_t found = kMembers;
    EXPECT_TRUE(Until(seconds(10), [&] {
      const std::optional<size_t> leader = Leader();
      if (!leader) return false;
      for (const auto& member : members_) {
        if (member == nullptr || member->replica().leader() != id(*leader)) return false;
      }
      found = *leader;
      return true;
    })) << "nobody leads";
    return found;
  }
  NodeId id(size_t i) const { return first_[i].id; }
  GroupMember& member(size_t i) { return *members_[i]; }
  env::sim::Host& host(size_t i) { return *hosts_[i]; }
  env::sim::World& world() { return world_; }

  void At(size_t i, std::function<void(GroupMember&)> work) {
    hosts_[i]->process()->Post([this, i, work = std::move(work)] {
      if (members_[i] != nullptr) work(*members_[i]);
    });
  }
  Status Transfer(size_t at, NodeId to) {
    std::optional<Status> outcome;
    At(at, [&](GroupMember& m) {
      m.replica().TransferLeadership(to, [&](const Status& status) { outcome = status; });
    });
    EXPECT_TRUE(Until(seconds(10), [&] { return outcome.has_value(); })) << "a transfer ends";
    return outcome.value_or(Status(StatusCode::kUnknown, "no answer"));
  }

  // The disk of its state hangs for two minutes, and entries wait for it.
  void HangState(size_t i) {
    state_hangs_[i] = world_.now() + seconds(120);
    StartLoad(1);
    EXPECT_TRUE(Until(seconds(20), [&] { return members_[i]->store().overloaded(); }));
    world_.RunFor(milliseconds(100));
    StopLoad();
  }

  // A put at `i`. True: it was acknowledged within `bound`.
  bool Put(size_t i, Duration bound) {
    return ProposeAndWait(i, command::Kind::kPut, PutOf("one"), bound).ok();
  }
  // A linearizable read of the store's revision at `i`. nullopt: it was not served in time.
  std::optional<int64_t> Read(size_t i, Duration bound) {
    std::optional<int64_t> revision;
    bool over = false;
    At(i, [&, bound](GroupMember& m) {
      m.replica().ReadIndex(Now(i) + bound, [&](const Status& status) {
        over = true;
        if (status.ok()) revision = m.store().revision();
      });
    });
    EXPECT_TRUE(Until(2 * bound + seconds(1), [&] { return over; }));
    return revision;
  }

  // ---- Load: each client has one write at a time; each member has the same number of clients ----
  void StartLoad(size_t clients_each = 4) {
    loading_ = true;
    for (size_t i = 0; i < kMembers; ++i) {
      for (size_t c = 0; c < clients_each; ++c) WriteNext(i);
    }
  }
  void StopLoad() {
    loading_ = false;
    EXPECT_TRUE(Until(seconds(20), [&] { return open_ == 0; })) << open_ << " writes stay open";
  }
  // Each write puts its own key, so the key's version says how often the write was applied.
  void WriteNext(size_t i) {
    if (!loading_) return;
    if (members_[i] == nullptr) return;  // its clients stop with it
    const std::string command =
        Command(command::Kind::kPut, PutOf("k" + std::to_string(++writes_)));
    ++open_;
    const Time began = world_.now();
    At(i, [=, this, epoch = epoch_](GroupMember& m) {
      m.replica().Propose(command, Now(i) + seconds(7),
                          [=, this](const Result<std::string>& reply) {
                            if (epoch != epoch_) return;
                            --open_;
                            if (reply.ok()) {
                              ++succeeded;
                              longest = std::max(longest, world_.now() - began);
                              gap = std::max(gap, world_.now() - last_success_);
                              last_success_ = world_.now();
                            } else {
                              errors.push_back(reply.status().ToString());
                            }
                            world_.After(milliseconds(1), [=, this] {
                              if (epoch == epoch_) WriteNext(i);
                            });
                          });
    });
  }
  Time Now(size_t i) { return hosts_[i]->process()->Now(); }
  void ResetFigures() {
    succeeded = 0;
    longest = gap = Duration(0);
    last_success_ = world_.now();
  }
  // Nobody waits for the open writes any more, because their member stops.
  void ForgetOpen() {
    open_ = 0;
    ++epoch_;
    if (loading_) {
      loading_ = false;
      StartLoad();
    }
  }
  // Every write was applied exactly once, on all members.
  void CheckEachOnce() {
    EXPECT_TRUE(Until(seconds(10), [&] {
      for (const auto& m : members_) {
        if (m->store().revision() != members_[0]->store().revision()) return false;
      }
      return true;
    }));
    EXPECT_EQ(static_cast<size_t>(members_[0]->store().revision()), 1 + writes_ - errors.size());
  }

  std::vector<std::string> errors;
  size_t succeeded = 0;
  Duration longest{0};  // of one write
  Duration gap{0};      // between two successful writes anywhere

 private:
  Adjust adjust_;
  std::array<Time, kMembers> state_hangs_;
  bool loading_ = false;
  size_t writes_ = 0;
  size_t open_ = 0;
  int epoch_ = 0;
  Time last_success_;
};

TEST(LeadershipTransfer, UnderLoadNoWriteFailsAndNoneIsAppliedTwice) {
  Trio trio(1);
  trio.Settled();
  trio.StartLoad();
  ASSERT_TRUE(trio.Until(seconds(5), [&] { return trio.succeeded > 100; }));
  for (int round = 0; round < 30; ++round) {
    const size_t from = trio.Settled();
    const size_t to = (from + 1 + static_cast<size_t>(round) % 2) % kMembers;
    trio.ResetFigures();
    const Status status = trio.Transfer(from, round % 5 == 0 ? kNobody : trio.id(to));
    ASSERT_TRUE(status.ok()) << status;
    const size_t now = trio.Settled();
    EXPECT_NE(now, from);
    EXPECT_TRUE(round % 5 == 0 || now == to);
    ASSERT_TRUE(trio.Until(seconds(5), [&] { return trio.succeeded > 50; }));
    EXPECT_LT(trio.gap, milliseconds(100)) << "in round " << round;
    EXPECT_LT(trio.longest, milliseconds(200)) << "in round " << round;
  }
  trio.StopLoad();
  EXPECT_EQ(trio.errors, std::vector<std::string>());
  trio.CheckEachOnce();
}

TEST(LeadershipTransfer, ToAMemberThatCannotTakeItIsGivenUpAndWritesGoOn) {
  Trio trio(2);
  const size_t leader = trio.Settled();
  const size_t away = (leader + 1) % kMembers;
  trio.StartLoad();
  ASSERT_TRUE(trio.Until(seconds(5), [&] { return trio.succeeded > 100; }));
  trio.world().network().Block(trio.host(leader), trio.host(away));
  trio.world().network().Block(trio.host(away), trio.host(leader));
  trio.world().RunFor(milliseconds(300));
  trio.ResetFigures();
  const Time began = trio.world().now();
  const Status status = trio.Transfer(leader, trio.id(away));
  EXPECT_EQ(status, Status(StatusCode::kUnavailable, Reason::kTimedOut, "request timed out"));
  EXPECT_LT(trio.world().now() - began, 2 * kElection);
  trio.ResetFigures();
  EXPECT_TRUE(trio.Until(milliseconds(100), [&] { return trio.succeeded > 50; }))
      << "writes flow again at once";
  EXPECT_EQ(trio.Leader(), leader);
  trio.world().network().HealAll();
  trio.StopLoad();
  trio.CheckEachOnce();
}

TEST(LeadershipTransfer, ImpossibleTransfersAreRefusedAtOnce) {
  Trio trio(3);
  const size_t leader = trio.Settled();
  const size_t other = (leader + 1) % kMembers;
  const Status not_leader(StatusCode::kFailedPrecondition, Reason::kNotLeader, "not leader");
  const Status bad(StatusCode::kFailedPrecondition, Reason::kBadTransferee,
                   "bad leader transferee");
  EXPECT_EQ(trio.Transfer(other, trio.id(leader)), not_leader);
  EXPECT_EQ(trio.Transfer(leader, NodeId(12345)), bad);
  EXPECT_TRUE(trio.Transfer(leader, trio.id(leader)).ok()) << "it leads already";
  EXPECT_EQ(trio.Leader(), leader);
}

TEST(LeadershipTransfer, TwoAtOnceAreDoneOneAfterTheOtherOrTold) {
  Trio trio(4);
  const size_t leader = trio.Settled();
  const NodeId a = trio.id((leader + 1) % kMembers), b = trio.id((leader + 2) % kMembers);
  std::vector<Status> outcomes;
  trio.At(leader, [&](GroupMember& m) {
    const auto note = [&](const Status& status) { outcomes.push_back(status); };
    m.replica().TransferLeadership(a, note);
    m.replica().TransferLeadership(b, note);
    m.replica().TransferLeadership(a, note);
  });
  ASSERT_TRUE(trio.Until(seconds(10), [&] { return outcomes.size() == 3; }));
  EXPECT_TRUE(outcomes[0].ok());
  EXPECT_FALSE(outcomes[1].ok()) << "another leads";
  EXPECT_TRUE(outcomes[2].ok());
}

TEST(LeadershipTransfer, AMemberThatStopsAnswersThoseWhoWait) {
  Trio trio(5);
  const size_t leader = trio.Settled();
  trio.world().network().Block(trio.host(leader), trio.host(0));
  trio.world().network().Block(trio.host(leader), trio.host(1));
  trio.world().network().Block(trio.host(leader), trio.host(2));
  std::optional<Status> outcome;
  trio.At(leader, [&](GroupMember& m) {
    m.replica().TransferLeadership(trio.id((leader + 1) % kMembers),
                                   [&](const Status& status) { outcome = status; });
    m.replica().Stop(Status(StatusCode::kInternal, "disk gone"));
  });
  trio.world().RunFor(milliseconds(10));
  EXPECT_EQ(outcome, Status(StatusCode::kUnavailable, Reason::kStopped, "the replica has stopped"));
}

// As when a server is asked to stop: the others hardly notice.
TEST(LeadershipTransfer, BeforeALeadersEndWritesAtTheOthersGoOn) {
  Trio trio(7);
  for (int round = 0; round < 5; ++round) {
    const size_t leader = trio.Settled();
    trio.StartLoad();
    trio.ResetFigures();
    ASSERT_TRUE(trio.Until(seconds(5), [&] { return trio.succeeded > 100; }));
    ASSERT_TRUE(trio.Transfer(leader, kNobody).ok());
    trio.host(leader).Kill(env::sim::CrashKind::kProcess);
    trio.ForgetOpen();
    trio.ResetFigures();
    ASSERT_TRUE(trio.Until(seconds(5), [&] { return trio.succeeded > 100; }));
    EXPECT_LT(trio.gap, milliseconds(100));
    trio.StopLoad();
    trio.Start(leader);
  }
  EXPECT_EQ(trio.errors, std::vector<std::string>());
}

class StalledDisk : public ::testing::TestWithParam<size_t> {};

// A leader whose disk hangs may keep sending heartbeats, or not, if syncs block its loop. In both
// cases another member soon leads.
TEST_P(StalledDisk, ALeaderWhoseDiskHangsHandsOver) {
  Trio trio(8, [](size_t, MemberOptions& o) { o.wal.inline_sync_bytes = GetParam(); });
  for (int round = 0; round < 5; ++round) {
    const size_t leader = trio.Settled();
    trio.StartLoad();
    trio.ResetFigures();
    ASSERT_TRUE(trio.Until(seconds(5), [&] { return trio.succeeded > 100; }));
    const auto began = trio.world().now();
    const Term before = trio.member(leader).replica().term();
    trio.host(leader).disk().faults().hangs_until = began + seconds(8);
    ASSERT_TRUE(trio.Until(seconds(7), [&] {
      const std::optional<size_t> now = trio.Leader();
      return now.has_value() && now != leader;
    })) << "it lingers";
    // A split vote costs one more election.
    const uint64_t elections = trio.member(*trio.Leader()).replica().term().value - before.value;
    EXPECT_LE(trio.world().now() - began, seconds(2 * elections));
    trio.ResetFigures();
    EXPECT_TRUE(trio.Until(milliseconds(500), [&] { return trio.succeeded > 50; }));
    trio.host(leader).disk().faults() = {};
    trio.StopLoad();
  }
}

INSTANTIATE_TEST_SUITE_P(SyncsOnTheLoopOrBesideIt, StalledDisk, ::testing::Values(64 << 10, 0));

TEST(Unfit, AMemberWhoseDiskHangsIsNotElected) {
  Trio trio(9, [](size_t, MemberOptions& o) { o.wal.inline_sync_bytes = 0; });
  const size_t leader = trio.Settled();
  const size_t sick = (leader + 1) % kMembers;
  trio.StartLoad();
  trio.host(sick).disk().faults().hangs_until = trio.world().now() + seconds(8);
  trio.world().RunFor(seconds(2));
  ASSERT_TRUE(trio.Transfer(leader, kNobody).ok());
  EXPECT_NE(trio.Leader(), sick);
  trio.host(sick).disk().faults() = {};
  trio.StopLoad();
}

void WithSmallWindows(size_t, MemberOptions& o) { o.store.window_bytes = 4 << 10; }

// Its log works, so it continues to commit entries that it does not apply.
TEST(Unfit, ALeaderWhoseStateTakesNoWritesHandsOver) {
  Trio trio(16, WithSmallWindows);
  const size_t leader = trio.Settled();
  trio.HangState(leader);
  EXPECT_TRUE(trio.Until(seconds(70), [&] { return trio.Leader() != leader; })) << "it lingers";
  EXPECT_TRUE(trio.Put(trio.Settled(), seconds(1)));
}

// The sick follower acknowledges as fast as the other one, so the leader cannot tell which of them
// to ask.
TEST(LeadershipTransfer, ToAnybodyFindsWhoCanLead) {
  for (const size_t distance : {1, 2}) {
    Trio trio(17, WithSmallWindows);
    const size_t leader = trio.Settled();
    const size_t sick = (leader + distance) % kMembers;
    trio.HangState(sick);
    trio.world().RunFor(seconds(70));
    ASSERT_EQ(trio.Leader(), leader);
    const Status status = trio.Transfer(leader, kNobody);
    EXPECT_TRUE(status.ok()) << status;
    EXPECT_NE(trio.Settled(), sick);
  }
}

TEST(Unfit, ALeaderThatReceivesNothingHandsOver) {
  Trio trio(10);
  for (int round = 0; round < 5; ++round) {
    const size_t leader = trio.Settled();
    trio.world().RunFor(milliseconds(300));  // it has learned which members hold its log
    trio.Cut(leader, /*sends=*/false, /*hears=*/true);
    EXPECT_TRUE(trio.Until(seconds(2), [&] {
      const std::optional<size_t> now = trio.Leader();
      return now.has_value() && now != leader;
    })) << "it keeps its followers quiet";
    trio.world().network().HealAll();
  }
}

TEST(Priority, AMemberThatWaitsLongerIsNotElectedWhereAnotherCanBe) {
  Trio trio(11, [](size_t i, MemberOptions& o) {
    if (i == 1) o.replica.election_delay = 2 * kElection;
  });
  for (int round = 0; round < 8; ++round) {
    const size_t leader = trio.Settled();
    EXPECT_NE(leader, 1u);
    trio.world().RunFor(milliseconds(300));
    // If only the one that waits had the last entry, no other could be elected.
    ASSERT_TRUE(trio.Until(seconds(10), [&] {
      const auto held = [&](size_t i) { return trio.member(i).replica().status().stable_index; };
      const LogIndex last = trio.member(leader).replica().status().last_index;
      return held(0) == last && held(1) == last && held(2) == last;
    }));
    trio.host(leader).Kill(env::sim::CrashKind::kProcess);
    ASSERT_TRUE(trio.Until(seconds(10), [&] { return trio.Leader().has_value(); }));
    trio.Start(leader);
  }
}

void WithLeases(MemberOptions& o, uint32_t drift_percent) {
  o.replica.leader_leases = true;
  o.replica.lease_drift_percent = drift_percent;
}

TEST(LeaderLease, ReadsNeedNobodyElseWhileItHolds) {
  Trio trio(12, [](size_t, MemberOptions& o) { WithLeases(o, 10); });
  const size_t leader = trio.Settled();
  ASSERT_TRUE(trio.Put(leader, seconds(1)));
  trio.Cut(leader, true, true);
  EXPECT_EQ(trio.Read(leader, milliseconds(50)), 2) << "nobody can be asked, nobody need be";
  trio.world().RunFor(kElection);
  EXPECT_EQ(trio.Read(leader, milliseconds(50)), std::nullopt) << "its time is over";
}

TEST(LeaderLease, WithoutLeasesTheOthersAreAsked) {
  Trio trio(13);
  const size_t leader = trio.Settled();
  trio.Cut(leader, true, true);
  EXPECT_EQ(trio.Read(leader, milliseconds(50)), std::nullopt);
}

// The leader's clock is slow and the others' clocks are fast, always by the same amounts. Only the
// configured bound differs. Returns how many reads at a former leader missed a write that another
// leader had acknowledged before the read began.
int StaleReads(uint64_t seed, uint32_t drift_percent) {
  Trio trio(seed, [=](size_t, MemberOptions& o) { WithLeases(o, drift_percent); });
  const size_t old = trio.Settled();
  const size_t other = (old + 1) % kMembers;
  for (size_t i = 0; i < kMembers; ++i) {
    trio.host(i).SetClockRate(i == old ? -400'000 : 400'000);
  }
  trio.world().RunFor(seconds(3));
  EXPECT_EQ(trio.Settled(), old);
  EXPECT_TRUE(trio.Put(old, seconds(1)));
  trio.Cut(old, true, true);
  EXPECT_TRUE(trio.Until(seconds(3), [&] {
    const std::optional<size_t> now = trio.Leader();
    return now.has_value() && now != old;
  }));
  EXPECT_TRUE(trio.Put(other, seconds(1)));
  const int64_t acknowledged = trio.member(other).store().revision();
  int stale = 0;
  for (int i = 0; i < 40; ++i) {
    const std::optional<int64_t> seen = trio.Read(old, milliseconds(5));
    stale += seen.has_value() && *seen < acknowledged ? 1 : 0;
  }
  return stale;
}

TEST(LeaderLease, ClocksWithinTheBoundDoNoHarm) {
  for (uint64_t seed = 20; seed < 26; ++seed) EXPECT_EQ(StaleReads(seed, 60), 0) << seed;
}

// Shows that the bound is needed, and that the test above can fail.
TEST(LeaderLease, ClocksBeyondTheBoundMakeReadsStale) {
  int stale = 0;
  for (uint64_t seed = 20; seed < 26; ++seed) stale += StaleReads(seed, 10);
  EXPECT_GT(stale, 0);
}

// A member without leases helps to elect another leader as soon as its connection to the leader
// breaks.
TEST(LeaderLease, MembersWithoutLeasesDoNotCount) {
  Trio trio(15, [](size_t i, MemberOptions& o) {
    if (i == 0) WithLeases(o, 10);
  });
  if (const size_t leader = trio.Settled(); leader != 0) {
    ASSERT_TRUE(trio.Transfer(leader, trio.id(0)).ok());
    ASSERT_EQ(trio.Settled(), 0u);
  }
  ASSERT_TRUE(trio.Put(0, seconds(1)));
  trio.world().RunFor(seconds(1));
  EXPECT_EQ(trio.Read(0, milliseconds(50)), 2) << "the others are asked";
  trio.Cut(0, true, true);
  for (size_t i = 1; i < kMembers; ++i) {
    trio.world().network().ResetBetween(trio.host(0), trio.host(i));
  }
  ASSERT_TRUE(trio.Until(seconds(3), [&] { return trio.Leader() != 0u; }));
  ASSERT_TRUE(trio.Put(1, seconds(1)));
  for (int i = 0; i < 40; ++i) EXPECT_EQ(trio.Read(0, milliseconds(5)), std::nullopt) << "stale";
}

TEST(LeaderLease, ASuspendedMachineDoesNotTakeItForTheOldTime) {
  Trio trio(14, [](size_t, MemberOptions& o) { WithLeases(o, 10); });
  const size_t old = trio.Settled();
  const size_t other = (old + 1) % kMembers;
  ASSERT_TRUE(trio.Put(old, seconds(1)));
  trio.host(old).process()->Suspend();
  ASSERT_TRUE(trio.Until(seconds(5), [&] {
    const NodeId leader = trio.member(other).replica().leader();
    return leader != kNobody && leader != trio.id(old);
  }));
  ASSERT_TRUE(trio.Put(other, seconds(3)));
  const int64_t acknowledged = trio.member(other).store().revision();
  // The read is the first thing that it does when it resumes, before it receives anything.
  trio.Cut(old, true, true);
  std::optional<int64_t> seen;
  trio.At(old, [&](GroupMember& m) {
    m.replica().ReadIndex(trio.Now(old) + milliseconds(50), [&](const Status& status) {
      if (status.ok()) seen = m.store().revision();
    });
  });
  trio.host(old).process()->Resume();
  trio.world().RunFor(seconds(3));
  EXPECT_TRUE(!seen.has_value() || *seen >= acknowledged) << "stale";
}

// The connection is between two members that keep running, in one term.
TEST(Forwarding, CommandsLostWithAConnectionAreSentAgain) {
  Trio trio(6);
  const size_t leader = trio.Settled();
  const Term term = trio.member(leader).replica().term();
  trio.StartLoad(16);
  for (int round = 0; round < 20; ++round) {
    // Each connection lasts long enough to be redialled soon. Otherwise leadership would change.
    trio.world().RunFor(milliseconds(700));
    trio.world().network().ResetBetween(trio.host(leader),
                                        trio.host((leader + 1 + round % 2) % kMembers));
  }
  trio.StopLoad();
  EXPECT_EQ(trio.errors, std::vector<std::string>());
  EXPECT_LT(trio.longest, seconds(2)) << "none has waited for its deadline";
  EXPECT_EQ(trio.member(leader).replica().term(), term) << "it has led all the time";
  trio.CheckEachOnce();
}

}  // namespace
}  // namespace cairn::member::leadership_sim_test

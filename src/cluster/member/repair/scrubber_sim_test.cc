// A member whose log is damaged beyond repair while it runs, in simulated time. It still knows what
// the log said, continues in another segment, and needs nobody. After a restart it has everything
// that was acknowledged.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <string>

#include "src/cluster/member/trio_harness.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::member::scrubber_sim_test {
namespace {

using env::milliseconds;
using env::seconds;
using env::sim::CrashKind;

constexpr char kFirstSegment[] = "/data/wal/0000000000000001.wal";
constexpr uint64_t kFirstRecord = 8192;

class ScrubberTest : public ::testing::Test, public TrioBase {
 protected:
  ScrubberTest() : TrioBase(1) {}
  ~ScrubberTest() override { End(); }

  // The first `voters` members are the cluster. The size of the state causes no flush.
  void Start(size_t i, size_t voters) {
    TrioBase::Start(i, [this, i, voters](MemberOptions& o, env::sim::Process& process) {
      o.members.resize(voters);
      o.had_log = lives_[i]++ > 0;
      o.alone_at_start = voters == 1;
      o.restart = [&process] { process.Crash(CrashKind::kProcess); };
      o.replica.heartbeat_interval = milliseconds(50);
      o.replica.election_timeout = milliseconds(500);
      o.scrub.pause = seconds(1);
    });
    world_.RunFor(milliseconds(1));
    ASSERT_TRUE(opened_[i].ok()) << opened_[i];
  }
  bool Leads(size_t i) {
    return members_[i] != nullptr && members_[i]->replica().status().role == raft::Role::kLeader;
  }
  void Put(size_t i, int from, int to) {
    for (int n = from; n < to; ++n) {
      const Status outcome = ProposeAndWait(i, command::Kind::kPut, PutOf("k" + std::to_string(n)));
      ASSERT_TRUE(outcome.ok()) << outcome;
    }
  }
  // Each put increases the revision by one, starting from 1.
  int Puts(size_t i) { return static_cast<int>(members_[i]->store().revision()) - 1; }

  std::array<int, kMembers> lives_{};
};

// Both heads of a record are in one block. A restart could only put such a log aside.
TEST_F(ScrubberTest, AMemberAloneLosesNothingByABlockOfItsLog) {
  for (const bool leave_segment_first : {false, true}) {
    SCOPED_TRACE(leave_segment_first ? "an old segment" : "the segment in use");
    const size_t i = leave_segment_first ? 1 : 0;
    first_.front() = first_[i];
    Start(i, 1);
    ASSERT_TRUE(Until([&] { return Leads(i); }));
    Put(i, 0, leave_segment_first ? 100 : 10);
    ASSERT_EQ(processes_[i]->wal().stats().segments > 1, leave_segment_first);
    ASSERT_EQ(members_[i]->store().durable().index, LogIndex()) << "the log alone holds them";
    const uint64_t rounds = processes_[i]->scrub_stats().rounds;
    ASSERT_TRUE(hosts_[i]->disk().BreakBlock(kFirstSegment, kFirstRecord + 4096));
    ASSERT_TRUE(Until([&] { return processes_[i]->scrub_stats().damages > 0; }));
    ASSERT_TRUE(Until([&] { return processes_[i]->scrub_stats().rounds > rounds + 3; }));
    EXPECT_EQ(lives_[i], 1) << "it goes on";
    EXPECT_TRUE(members_[i]->replica().stopped().ok());
    const uint64_t damages = processes_[i]->scrub_stats().damages;
    ASSERT_TRUE(Until([&] { return processes_[i]->scrub_stats().rounds > rounds + 6; }));
    EXPECT_EQ(processes_[i]->scrub_stats().damages, damages) << "nothing damaged is left";
    Put(i, 100, 105);
    const int puts = Puts(i);
    Kill(i);
    ASSERT_NO_FATAL_FAILURE(Start(i, 1));
    ASSERT_TRUE(Until([&] { return Leads(i); }));
    Put(i, 200, 201);
    EXPECT_EQ(Puts(i), puts + 1);
    EXPECT_TRUE(members_[i]->whole());
  }
}

// The versions determine what the family `latest` should contain, so even a single member can
// repair it.
TEST_F(ScrubberTest, AMemberAloneRebuildsAWrongIndexOfNewestVersions) {
  first_.resize(1);
  Start(0, 1);
  ASSERT_TRUE(Until([&] { return Leads(0); }));
  Put(0, 0, 20);
  members_[0]->store().Flush();
  ASSERT_TRUE(
      Until([&] { return members_[0]->store().durable() == members_[0]->store().applied(); }));
  const auto files = [this] {
    auto opened = mvcc::tables::Open(hosts_[0]->process()->env().files, "/data/store/1");
    return *std::move(opened);
  };
  {
    const auto same_files = files();
    const auto batch = same_files->NewBatch();
    batch->Delete(mvcc::Family::kLatest, "k3");
    ASSERT_TRUE(batch->Commit().ok());
  }
  Kill(0);
  ASSERT_NO_FATAL_FAILURE(Start(0, 1));  // reads the files again
  ASSERT_TRUE(Until([&] { return closings(0) == 1; })) << "the difference is found";
  EXPECT_TRUE(members_[0]->store().was_rebuilt());
  ASSERT_TRUE(Until([&] { return Leads(0) && processes_[0]->scrub_stats().rounds > 2; }));
  std::string entry;
  const Result<bool> found = files()->Get(mvcc::Family::kLatest, "k3", &entry);
  EXPECT_TRUE(found.ok() && *found);
  EXPECT_EQ(Puts(0), 20);
}

// In a cluster of three, no member needs to be readmitted either.
TEST_F(ScrubberTest, AFollowerAndALeaderStayWhatTheyAre) {
  for (size_t i = 0; i < kMembers; ++i) Start(i, 3);
  ASSERT_TRUE(Until([&] {
    return std::ranges::any_of(std::array{0, 1, 2}, [this](size_t i) { return Leads(i); });
  }));
  const size_t leader = Leads(0) ? 0 : Leads(1) ? 1 : 2;
  Put(leader, 0, 100);
  const Term term = members_[leader]->replica().status().term;
  for (size_t i = 0; i < kMembers; ++i) {
    ASSERT_TRUE(hosts_[i]->disk().BreakBlock(kFirstSegment, kFirstRecord));
  }
  for (size_t i = 0; i < kMembers; ++i) {
    ASSERT_TRUE(Until([&] { return processes_[i]->scrub_stats().damages > 0; }));
  }
  world_.RunFor(seconds(5));
  Put(leader, 100, 110);
  for (size_t i = 0; i < kMembers; ++i) {
    EXPECT_EQ(lives_[i], 1);
    EXPECT_TRUE(members_[i]->whole());
    EXPECT_EQ(members_[i]->replica().status().term, term);
  }
  for (size_t i = 0; i < kMembers; ++i) Kill(i);
  for (size_t i = 0; i < kMembers; ++i) {
    Start(i, 3);
    EXPECT_FALSE(members_[i]->rejoining());
  }
  ASSERT_TRUE(Until([&] { return Puts(0) == 110 && Puts(1) == 110 && Puts(2) == 110; }));
}

}  // namespace
}  // namespace cairn::member::scrubber_sim_test

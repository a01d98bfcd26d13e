// Several replicas in one process.
#include "src/replication/replica/neighbours.h"

#include <gtest/gtest.h>

#include <deque>
#include <set>

#include "src/replication/replica/command_tag.h"
#include "src/replication/replica/commands/forward.h"
#include "src/replication/replica/frames_harness.h"
#include "src/replication/replica/machine_harness.h"
#include "src/replication/wal/testing/wal_fixture.h"

namespace cairn::replica::neighbours_test {
namespace {

using env::milliseconds;
using env::seconds;

constexpr NodeId kSelf(1), kOther(2);

class NeighboursTest : public ::testing::Test, public wal::testing::LogFixture, transport::Sender {
 protected:
  struct Group {
    SimpleMachine machine;
    std::unique_ptr<Replica> replica;
  };

  NeighboursTest() {
    Open();
    settings.self = kSelf;
    settings.conf.voters = {kSelf};
    settings.neighbours = &neighbours;
  }
  Group& Add() {
    Group& group = groups.emplace_back();
    settings.group = GroupId(groups.size());
    group.replica =
        Replica::Create({loop, *disk, network}, settings, *wal, *this, group.machine).value();
    loop.Settle();
    return group;
  }
  void Propose(Group& group, size_t bytes) {
    group.replica->Propose(std::string(bytes, 'x'), env::Time::Never(), [](const auto&) {});
  }
  bool Send(NodeId, transport::Channel, transport::Frame frame) override {
    const auto decoded = raft::Decode(PayloadOf(frame));
    if (!decoded.ok()) return true;
    const auto& body = decoded->message.body;
    if (std::holds_alternative<raft::Heartbeat>(body)) heartbeats.insert(loop.Now());
    if (std::holds_alternative<raft::RequestPreVote>(body) && decoded->group == kFirstGroup) {
      campaigns.push_back(loop.Now());
    }
    return true;
  }
  void Flush() override {}

  // The first group follows the other member for long enough to quiesce.
  Group& AddFollower() {
    settings.conf.voters = {kSelf, kOther};
    Group& group = Add();
    Add();
    for (int i = 0; i < 10; ++i) {
      loop.Pass(milliseconds(99));
      Deliver({.from = kOther, .to = kSelf, .term = Term(1), .body = raft::Heartbeat{}},
              *group.replica);
    }
    return group;
  }

  Neighbours neighbours{loop.Now()};
  Options settings;
  std::deque<Group> groups;
  std::multiset<env::Time> heartbeats;
  std::vector<env::Time> campaigns;
};

TEST_F(NeighboursTest, IdleLeadersSendTheirHeartbeatsTogether) {
  settings.conf.learners = {kOther};
  for (int i = 0; i < 8; ++i) {
    Add();
    loop.Pass(milliseconds(13));
  }
  loop.Pass(seconds(1));
  heartbeats.clear();
  loop.Pass(seconds(1));
  EXPECT_EQ(heartbeats.size(), 80u);
  for (const env::Time at : heartbeats) EXPECT_EQ(heartbeats.count(at), 8u);
}

TEST_F(NeighboursTest, AQuiescedFollowerNoticesSilenceInTime) {
  AddFollower();
  const env::Time last = loop.Now();
  loop.Pass(milliseconds(1500));
  ASSERT_FALSE(campaigns.empty());
  EXPECT_GE(campaigns[0] - last, milliseconds(900));
}

TEST_F(NeighboursTest, AQuiescedFollowerCountsFromTheLossOfItsLeader) {
  AddFollower().replica->OnPeerDisconnected(kOther, OkStatus());
  const env::Time lost = loop.Now();
  loop.Pass(milliseconds(300));
  ASSERT_FALSE(campaigns.empty());
  EXPECT_GE(campaigns[0] - lost, milliseconds(190));
}

TEST_F(NeighboursTest, BusyGroupsLeaveRoomForTheCommandsOfAQuietOne) {
  settings.max_pending_bytes = 100'000;
  const Group& quiet = Add();
  EXPECT_TRUE(quiet.replica->HasRoomFor(100'000));
  settings.conf.voters = {kSelf, kOther};  // without a leader, commands stay pending
  size_t taken = 0;
  for (int i = 0; i < 4; ++i) {
    for (Group& busy = Add(); busy.replica->HasRoomFor(1000); taken += 1000) Propose(busy, 1000);
  }
  EXPECT_GT(taken, 90'000u);
  EXPECT_LT(taken, 100'000u);
  EXPECT_TRUE(quiet.replica->HasRoomFor(1000));
}

TEST_F(NeighboursTest, AGroupWritesInSlicesOnlyWhileAnotherWrites) {
  options.inline_sync_bytes = 0;
  Reopen();
  Group& quiet = Add();
  Group& busy = Add();
  const auto appended_at_once = [&] {
    const LogIndex before = busy.machine.applied().index;
    for (int i = 0; i < 60; ++i) Propose(busy, 30'000);
    loop.Turn();
    const uint64_t appended = busy.replica->status().last_index - before;
    loop.Settle();
    EXPECT_EQ(busy.machine.applied().index, before + 60);
    return appended;
  };
  loop.Pass(seconds(2));
  EXPECT_EQ(appended_at_once(), 60u);
  Propose(quiet, 1);
  EXPECT_LE(appended_at_once(), 35u);
}

TEST_F(NeighboursTest, EntriesForAnAbsentMemberShareOneCache) {
  settings.conf.learners = {kOther};
  settings.raft.max_cache_bytes = 20'000;
  for (int i = 0; i < 5; ++i) {
    Group& group = Add();
    for (int n = 0; n < 30; ++n) Propose(group, 1000);
  }
  loop.Pass(seconds(1));
  size_t cached = 0;
  for (const Group& group : groups) cached += group.replica->status().cache_bytes;
  EXPECT_GT(cached, 0u);
  EXPECT_LE(cached, 20'000u);
}

TEST_F(NeighboursTest, AGroupThatHoldsAnOldSegmentFlushesOnceAndCuts) {
  settings.max_log_ahead_bytes = 200 << 10;
  Group& quiet = Add();
  Propose(quiet, 30'000);  // too much for the log to carry it on
  loop.Pass(seconds(1));
  EXPECT_EQ(quiet.machine.flushes, 0);
  for (uint64_t i = 1; i <= 30; ++i) Put(9, {Entry(1, i, std::string(10'000, 'x'))});
  wal->Cut(GroupId(9), {Term(1), LogIndex(30)});
  loop.Pass(seconds(1));
  EXPECT_EQ(quiet.machine.flushes, 1);
  EXPECT_GT(wal->stats().segments, 4u);
  quiet.machine.BecomeDurable();
  loop.Pass(seconds(1));
  EXPECT_EQ(wal->stats().segments, 1u);
}

TEST_F(NeighboursTest, LimitsHoldAcrossLoops) {
  env::Time now = loop.Now();
  Neighbours all(now, /*loops=*/3);
  Neighbour busy(&all, GroupId(2), 1, now), quiet(&all, GroupId(3), 2, now);
  EXPECT_FALSE(busy.alone());
  quiet.light_users().writing = {GroupId(3), {}, now + seconds(1)};
  for (int i = 0; i < 10; ++i) quiet.NoteWrite(1, now = now + milliseconds(50));
  busy.PollOtherLoops(now);
  quiet.PollOtherLoops(now);
  EXPECT_TRUE(busy.OthersWrite(now));
  EXPECT_EQ(busy.RateLimit(1000, now), 1000u);
  EXPECT_EQ(busy.writer_elsewhere().group, GroupId(3));
  EXPECT_FALSE(quiet.OthersWrite(now) || quiet.RateLimit(1000, now));

  constexpr size_t kLimit = 1'000'000;
  std::deque<env::LaneTally> many;
  for (int i = 0; i < 1000; ++i) many.emplace_back(busy.pending_sum(), kLimit).Set(900);
  const env::LaneTally pending(quiet.pending_sum(), kLimit);
  EXPECT_TRUE(quiet.HasRoom(pending, 100'000, kLimit));
  EXPECT_FALSE(quiet.HasRoom(pending, 101'000, kLimit));
}

class ThrottleTest : public NeighboursTest {
 protected:
  explicit ThrottleTest(uint64_t rate = 1000) {
    settings.busy_rate = rate;
    Add();
    Add();
  }
  Group& busy() { return groups[0]; }
  // For half a second, the other group gets so many writes every 50 ms. Returns how many entries the busy one has applied meanwhile.
  double AppliedBeside(int writes) {
    const LogIndex before = busy().machine.applied().index;
    for (int i = 0; i < 10; ++i) {
      for (int n = 0; n < writes; ++n) Propose(groups[1], 1);
      loop.Pass(milliseconds(50));
    }
    return static_cast<double>(busy().machine.applied().index - before);
  }
  void Flood(int writes, size_t bytes = 1) {
    for (int i = 0; i < writes; ++i) Propose(busy(), bytes);
  }
};

TEST_F(ThrottleTest, ABusyGroupSlowsDownOnlyWhileAQuietOneIsInUse) {
  Flood(3000);
  EXPECT_EQ(AppliedBeside(1), 3000);
  EXPECT_EQ(busy().replica->stats().paced_time, seconds(0));
  Flood(3000);
  EXPECT_NEAR(AppliedBeside(1), 500, 20);
  EXPECT_GT(busy().replica->stats().paced_time, milliseconds(400));
  EXPECT_EQ(groups[1].replica->stats().paced_time, seconds(0));
  loop.Pass(seconds(1));
  EXPECT_EQ(busy().replica->stats().proposals_pending, 0u);
}

TEST_F(ThrottleTest, TheQuietestGroupSlowsDownAsSoonAsItIsBusy) {
  for (int i = 0; i < 10; ++i) {
    Flood(1);
    for (int n = 0; n < 5; ++n) Propose(groups[1], 1);
    loop.Pass(milliseconds(50));
  }
  Flood(1000);
  EXPECT_NEAR(AppliedBeside(5), 500, 20);
}

TEST_F(ThrottleTest, ReadsAndRareWritesSlowNobodyDown) {
  for (int i = 0; i < 5; ++i) {
    AppliedBeside(0);
    for (int n = 0; n < 50; ++n)
      groups[1].replica->ReadIndex(env::Time::Never(), [](const Status&) {});
    Propose(groups[1], 1);
  }
  Flood(1000);
  EXPECT_EQ(AppliedBeside(0), 1000);
}

TEST_F(ThrottleTest, AGroupMayBeFourTimesAsBusyAsTheQuietest) {
  AppliedBeside(50);
  Flood(3000);
  EXPECT_NEAR(AppliedBeside(50), 2000, 50);
}

TEST_F(ThrottleTest, LargeCommandsCountByTheirSize) {
  AppliedBeside(1);
  Flood(100, 9 * 512);
  EXPECT_NEAR(AppliedBeside(1), 50, 2);
}

struct SlowThrottleTest : ThrottleTest {
  SlowThrottleTest() : ThrottleTest(100) {}
};

TEST_F(SlowThrottleTest, NoCommandStopsItsGroupForLong) {
  AppliedBeside(1);
  Flood(10, 30'000);
  EXPECT_NEAR(AppliedBeside(1), 5, 1);
}

TEST_F(ThrottleTest, ForwardedCommandsGetHalfOfTheRate) {
  AppliedBeside(1);
  Flood(1000);
  BytesArena arena;
  Forward forward{kFirstGroup, busy().replica->term(), 7, 1, {}};
  for (uint64_t i = 1; i <= 1000; ++i) forward.commands.push_back(TagCommand(arena, {7, i}, "x"));
  busy().replica->OnFrame(kOther, static_cast<uint8_t>(FrameKind::kForward),
                          PayloadOf(EncodeForward(forward)));
  EXPECT_NEAR(AppliedBeside(1), 500, 20);
  EXPECT_NEAR(static_cast<double>(busy().replica->stats().proposals_pending), 750, 20);
}

TEST_F(ThrottleTest, ReadsSlowDownTooButNotForLong) {
  AppliedBeside(1);
  int answered = 0;
  for (int i = 0; i < 900; ++i) {
    busy().replica->ReadIndex(env::Time::Never(), [&](const Status& s) { answered += s.ok(); });
  }
  loop.Pass(milliseconds(90));
  EXPECT_NEAR(answered, 90, 5);
  loop.Pass(milliseconds(20));
  EXPECT_EQ(answered, 900);
}

}  // namespace
}  // namespace cairn::replica::neighbours_test

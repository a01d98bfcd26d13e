// Clients, time limits, snapshots on request, lag, and the reasons of calls that fail.
#include "src/library/node/group_harness.h"

namespace cairn::node::calls_sim_test {
namespace {

uint64_t NewClientAt(Group& group, uint64_t at) {
  const Reply reply = group.Call(at, NewClient{});
  EXPECT_EQ(reply.error, "");
  return reply.ok() ? std::stoull(reply.value) : 0;
}

Command Numbered(uint64_t client, uint64_t number) {
  const std::string command = "<" + std::to_string(client) + "." + std::to_string(number) + ">";
  return {Envelope{client, number, command}.Encode()};
}

TEST(Calls, ARepeatedCommandGetsItsAnswerAfterASnapshotAndOnAnotherLeader) {
  Trio trio;
  const uint64_t client = NewClientAt(trio, 2);
  trio.Wipe(3);
  const Reply first = trio.Call(1, Numbered(client, 1));
  ASSERT_EQ(first.error, "");
  trio.OutgrowTheLog();
  trio.Start(3);
  ASSERT_NE(trio.Settle(), 0u);
  trio.Kill(1);
  trio.Kill(2);
  trio.Start(2);
  trio.world.RunFor(env::seconds(3));
  for (const uint64_t at : {2, 3}) EXPECT_EQ(trio.Call(at, Numbered(client, 1)).value, first.value);
  EXPECT_EQ(trio.Call(3, Numbered(client, 5)).error, "");
  ExpectFailure(trio.Call(2, Numbered(client, 4)), Outcome::kRefused, "gone on to number 5");
  ExpectFailure(trio.Call(2, Numbered(client + 1, 1)), Outcome::kRefused, "call NewClient");
}

TEST(Calls, WhatIsForgottenIsRefusedAndNeverAppliedAgain) {
  Group group(1, /*founders=*/1);
  group.settings.client_limits = {.clients = 3, .answer_bytes = 3};
  group.Start(1);
  const uint64_t idle = NewClientAt(group, 1), busy = NewClientAt(group, 1);
  const uint64_t last = NewClientAt(group, 1);
  for (const uint64_t client : {idle, busy, last})
    ASSERT_TRUE(group.Call(1, Numbered(client, 1)).ok());
  ASSERT_TRUE(group.Call(1, TakeSnapshot{}).ok());
  group.Kill(1);
  group.Start(1);
  NewClientAt(group, 1);
  ExpectFailure(group.Call(1, Numbered(idle, 1)), Outcome::kRefused, "unknown or forgotten");
  ExpectFailure(group.Call(1, Numbered(busy, 1)), Outcome::kRefused, "answer is forgotten");
  EXPECT_EQ(group.Call(1, Numbered(last, 1)).value, std::to_string(group.oracle.history.size()));
  EXPECT_EQ(group.Call(1, Numbered(busy, 2)).error, "");
}

TEST(Calls, NoEnvelopeIsLoggedWhileAnAbsentMemberMayRunVersionZeroTwo) {
  Trio trio;
  ShareTheId(trio);
  trio.Start(1);
  trio.Start(2);
  trio.world.RunFor(env::seconds(5));
  ASSERT_EQ(trio.Write(1).error, "");
  const uint64_t applied = trio.Info(1).applied_index;
  ExpectFailure(trio.Call(1, NewClient{}), Outcome::kRefused, "a member that is away may run it");
  ExpectFailure(trio.Call(2, Numbered(7, 1)), Outcome::kUnavailable, "knows no clients");
  EXPECT_EQ(trio.Info(1).applied_index, applied);
  trio.Start(3);
  trio.world.RunFor(env::seconds(5));
  trio.host(3).Kill(env::sim::CrashKind::kProcess);
  EXPECT_EQ(trio.Call(2, Numbered(NewClientAt(trio, 1), 1)).error, "");
}

TEST(Calls, ANewGroupNeverRefusesItsFirstClient) {
  Trio trio;
  EXPECT_NE(NewClientAt(trio, 1), 0u);
}

TEST(Calls, AnyCommandComesOutOfItsEnvelope) {
  const std::string wrapped = Envelope{7, 1, "x"}.Encode();
  for (size_t size = 0; size <= wrapped.size(); ++size) {
    const std::string command = wrapped.substr(0, size);
    const std::string entry = Envelope{.command = command}.Encode();
    EXPECT_EQ(entry == command, size < 16);
    const Envelope read = Envelope::Decode(entry);
    EXPECT_EQ(read.command, command);
    EXPECT_EQ(read.client + read.number, 0u);
  }
}

TEST(Calls, ACallHasItsOwnTimeLimit) {
  Trio trio;
  trio.Isolate(2);
  for (const env::Duration limit :
       {env::Duration(env::milliseconds(100)), env::Duration(env::seconds(9))}) {
    for (const Request& request : {Request(Command{"<late>"}), Request(trio.CheckedRead(2))}) {
      const env::Time began = trio.world.now();
      EXPECT_FALSE(trio.Call(2, request, limit).ok());
      EXPECT_LT(std::chrono::abs(trio.world.now() - began - limit), Group::kElection / 3);
    }
  }
}

TEST(Calls, ASnapshotOnRequestIsDurableAndNeedsNoMajority) {
  Trio trio;
  for (const uint64_t id : {1, 2}) {  // one of them has streams
    trio.Isolate(id);
    const uint64_t applied = trio.Info(id).applied_index;
    ASSERT_EQ(trio.Call(id, TakeSnapshot{}).error, "");
    EXPECT_EQ(trio.Info(id).snapshot_index, applied);
    trio.Kill(id);
    trio.Start(id);
    EXPECT_EQ(trio.lives.at(id).restores, 1);
    EXPECT_EQ(trio.lives.at(id).state, trio.oracle.history);
  }
}

TEST(Calls, ASnapshotWithoutRoomFailsAlone) {
  Trio trio;
  trio.Isolate(2);
  trio.host(2).disk().faults().capacity_bytes = 0;
  EXPECT_EQ(trio.Call(2, TakeSnapshot{}).outcome, Outcome::kFailed);
  trio.host(2).disk().faults().capacity_bytes = UINT64_MAX;
  EXPECT_EQ(trio.Call(2, TakeSnapshot{}).error, "");
}

TEST(Calls, TheLeaderKnowsEachFollowersLag) {
  Trio trio;
  trio.host(3).Kill(env::sim::CrashKind::kProcess);
  for (int i = 0; i < 4; ++i) ASSERT_TRUE(trio.Write(1).ok());
  const std::vector<FollowerInfo> followers = trio.Info(1).followers;
  ASSERT_EQ(followers.size(), 2u);
  EXPECT_EQ(std::tuple(followers[0].id, followers[0].lag, followers[0].connected),
            std::tuple(2u, 0u, true));
  EXPECT_EQ(std::tuple(followers[1].id, followers[1].lag, followers[1].connected),
            std::tuple(3u, 4u, false));
  EXPECT_TRUE(trio.Info(2).followers.empty());
}

TEST(Calls, ANodeThatNobodyHasAddedSaysSo) {
  Trio trio;
  trio.Start(trio.AddHost());
  ExpectFailure(trio.Write(4), Outcome::kUnavailable, "needs AddLearner");
  // Now the group calls it, because a member lists it.
  trio.Kill(2);
  trio.Start(2);
  trio.world.RunFor(env::seconds(5));
  ExpectFailure(trio.Write(4), Outcome::kUnavailable, "node 4 is no member");
  ASSERT_EQ(trio.Call(1, Add(4)).error, "");
  EXPECT_EQ(trio.Write(4).error, "");
}

TEST(Calls, AGroupThatHasLostItsDataSaysSoAtEveryNode) {
  Trio trio;
  trio.Wipe(2);
  trio.Kill(3);
  trio.Start(2);
  trio.world.RunFor(env::seconds(5));
  ExpectFailure(trio.Write(1), Outcome::kUnavailable, "once the others have a majority: node 2");
  trio.Wipe(3);
  trio.Start(3);
  trio.world.RunFor(env::seconds(5));
  for (const uint64_t id : {1, 2, 3}) {
    ExpectFailure(trio.Write(id), Outcome::kUnavailable, "have lost data: node 2, node 3. Take");
  }
}

TEST(Calls, AFounderWithoutDataDoesNotGiveUpAGroupThatHasGrown) {
  Group group(1, /*founders=*/1);
  group.Start(1);
  ASSERT_EQ(group.Settle(), 1u);
  for (const uint64_t id : {2, 3}) {
    group.Start(group.AddHost());
    ASSERT_EQ(group.Call(1, Add(id)).error, "");
    ASSERT_EQ(group.Call(1, Promote(id), env::seconds(20)).error, "");
    ASSERT_NE(group.Settle(), 0u);
  }
  group.Wipe(1);
  group.Kill(3);
  group.world.RunFor(env::seconds(2));
  group.Start(1);
  group.world.RunFor(env::seconds(5));
  ExpectFailure(group.Write(1), Outcome::kUnavailable, "once the others have a majority: node 1");
  group.Start(3);
  EXPECT_NE(group.Settle(), 0u);
}

}  // namespace
}  // namespace cairn::node::calls_sim_test

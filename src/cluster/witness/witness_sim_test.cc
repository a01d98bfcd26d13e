// Stories of two machines and a witness, in simulated time and with the default settings.
#include <gtest/gtest.h>

#include <string>

#include "src/base/fixed_words.h"
#include "src/cluster/witness/pair_harness.h"

namespace cairn::witness::witness_sim_test {
namespace {

using env::seconds;

class WitnessSimTest : public ::testing::Test, public Pair {
 protected:
  WitnessSimTest() : Pair(1) {}
  void SetUp() override { ASSERT_TRUE(BecomesWhole()); }

  // Member 0 writes alone, and dies. Member 1 returns without these writes.
  void LeaveTheStaleMember() {
    Kill(1);
    ASSERT_TRUE(Writes(seconds(5)));
    Kill(0);
    Revive(1);
  }
  void ExpectStopsUntilHealed() {
    EXPECT_FALSE(Until(seconds(10), [&] { return Leader().has_value(); }));
    Heal();
    ASSERT_TRUE(BecomesWhole());
    ExpectNothingLost();
  }
};

TEST_F(WitnessSimTest, ItIsAMemberThatWritesNothingWhileBothCopiesLive) {
  world_.RunFor(seconds(3));
  const uint64_t syncs = witness()->log_stats().syncs;
  world_.RunFor(seconds(120));  // a round ends, and its verdicts take 30 s to go out
  EXPECT_EQ(witness()->log_stats().syncs, syncs);
  member::GroupMember& first = *Copy(0, kFirstGroup);
  const membership::Member member = *first.cluster().Find(first_[kWitness].id);
  EXPECT_TRUE(member.is_witness);
  EXPECT_EQ(member.name, "w");
  EXPECT_GE(first.comparison_stats().hashes, 2u) << "a comparison waits for the witness";
}

TEST_F(WitnessSimTest, ItStaysApartFromANewClusterWithTheSameIds) {
  StopClients();
  for (size_t i = 0; i <= kWitness; ++i) Kill(i);
  for (size_t i = 0; i < kWitness; ++i) ASSERT_TRUE(hosts_[i]->disk().Lose("/data"));
  Heal();
  world_.RunFor(seconds(20));
  EXPECT_TRUE(Leader().has_value());
  const auto refuses = [](const transport::PeerStats& peer) {
    return !peer.connected && ReasonIn(peer.last_error) == Reason::kDifferentClusters;
  };
  EXPECT_TRUE(
      Until([&] { return std::ranges::count_if(witness()->transport().stats(), refuses) == 2; }));
}

// A closed connection is only a hint, which a late message of the dead leader cancels. So about one
// failover in fifty waits for `witness_after` or for the election timeout.
TEST_F(WitnessSimTest, TheOtherMachineCommitsSoonAfterTheLeaderIsKilled) {
  constexpr int kRounds = 15, kMostSlowRounds = 4;
  int slow_rounds = 0;
  for (int i = 0; i < kRounds; ++i) {
    const size_t leader = *Leader();
    Kill(leader);
    // Enough for the early campaign, the longest election timeout and `witness_after`.
    const Outcome put = Propose(1 - leader, command::Kind::kPut, PutOf("k"), seconds(3));
    world_.RunFor(env::milliseconds(400));
    if (!put->has_value()) ++slow_rounds;
    Until([&] { return put->has_value(); });
    EXPECT_TRUE(put->value_or(Status(StatusCode::kUnknown, "no answer")).ok());
    EXPECT_EQ(Copy(1 - leader, kFirstGroup)->replica().stats().data_copies, 1u);
    Heal();
    ASSERT_TRUE(BecomesWhole());
  }
  EXPECT_LE(slow_rounds, kMostSlowRounds);
}

TEST_F(WitnessSimTest, AMemberThatMissedWritesIsNotElected) {
  LeaveTheStaleMember();
  Kill(kWitness, env::sim::CrashKind::kPower);
  Revive(kWitness);
  ExpectStopsUntilHealed();
}

TEST_F(WitnessSimTest, NorByAWitnessThatHasLostItsLog) {
  LeaveTheStaleMember();
  UseWitnessLog("empty");
  // The second start must know that the first was never readmitted.
  for (int start = 0; start < 2; ++start) {
    Kill(kWitness);
    Revive(kWitness);
    world_.RunFor(seconds(3));
  }
  ExpectStopsUntilHealed();
}

TEST_F(WitnessSimTest, ALogFromThePastIsNoticedAndReplaced) {
  for (const char* log : {"newer", "wal"}) {
    ASSERT_TRUE(BecomesWhole());
    UseWitnessLog(log);
    Kill(kWitness);
    Revive(kWitness);
  }
  ASSERT_TRUE(Until([&] { return hosts_[kWitness]->observed() == nullptr; }));
  Revive(kWitness);
  EXPECT_TRUE(BecomesWhole());
}

TEST_F(WitnessSimTest, StoresBeginAndEndWhileAMachineIsDown) {
  Kill(1);
  // More than its log could hold at once.
  for (int i = 0; i < 30; ++i) {
    CreateStore(0, "brief");
    ASSERT_TRUE(Writes(seconds(10)));
    EXPECT_EQ(witness()->status().groups, 2u);
    RemoveStore(0, "brief");
    ASSERT_TRUE(Until([&] { return witness()->status().groups == 1; }));
  }
}

TEST_F(WitnessSimTest, AStoreMovesOffAMachineThatHasJustFallenSilent) {
  const GroupId group = CreateStore(0, "second");
  ASSERT_TRUE(BecomesWhole());
  const size_t stays = *Leader(group);
  hosts_[stays]->process()->Post([&] {
    processes_[stays]->admin().Move("second", {{first_[stays].id}}, env::Time::Never(),
                                    [](const auto&) {});
  });
  ASSERT_TRUE(Until([&] { return Copy(stays, group)->record().moving(); }));
  Cut(1 - stays);
  EXPECT_TRUE(Until([&] { return !Copy(stays, group)->record().moving(); }));
  EXPECT_TRUE(Writes(seconds(5)));
}

TEST_F(WitnessSimTest, ARemovedWitnessStopsAndLeavesAllStores) {
  const GroupId group = CreateStore(0, "second");
  ASSERT_TRUE(BecomesWhole());
  etcdserverpb::MemberRemoveRequest removal;
  removal.set_id(first_[kWitness].id.value);
  ASSERT_TRUE(ProposeAndWait(0, command::Kind::kMemberRemove, removal).ok());
  EXPECT_TRUE(Until([&] { return witness_removed(); }));
  EXPECT_TRUE(Until([&] { return Copy(0, group)->replica().status().conf.witnesses.empty(); }));
  EXPECT_TRUE(Writes(seconds(5)));
}

TEST(WitnessAfterNever, WritesWaitForBothMachines) {
  Pair pair(1, {.witness_after = std::nullopt});
  ASSERT_TRUE(pair.BecomesWhole());
  pair.Kill(1 - *pair.Leader());
  EXPECT_FALSE(pair.Writes(seconds(10)));
  pair.Heal();
  EXPECT_TRUE(pair.Writes(seconds(10)));
}

TEST(WitnessFrames, RoundTripAndNothingShorter) {
  const Greeting greeting{
      7, "w", {version::kManyGroups, version::kRehearsal}, 9, {Term(300), LogIndex(70000)}};
  const Roster roster{7, 12, GroupId(400), {GroupId(2), GroupId(399)}, {NodeId(UINT64_MAX)}};
  EXPECT_EQ(DecodeGreeting(Encode(greeting) + "later"), greeting);
  EXPECT_EQ(DecodeRoster(Encode(roster) + "later"), roster);
  for (size_t size = 0; size < Encode(greeting).size(); ++size) {
    EXPECT_FALSE(DecodeGreeting(Encode(greeting).substr(0, size)));
  }
  for (size_t size = 0; size < Encode(roster).size(); ++size) {
    EXPECT_FALSE(DecodeRoster(Encode(roster).substr(0, size)));
  }
}

}  // namespace
}  // namespace cairn::witness::witness_sim_test

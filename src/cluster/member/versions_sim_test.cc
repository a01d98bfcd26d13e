// Three members as shipped, in simulated time. They run different versions and are replaced one
// after another: docs/operating/versions.md.
#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/member/trio_harness.h"

namespace cairn::member::versions_sim_test {
namespace {

using env::milliseconds;
using env::seconds;
using version::Range;
using version::Version;

constexpr Range kOld{Version(1), version::kOldestServed};
constexpr Range kBeforeServed{Version(1), version::kFifth};
constexpr Range kNew{Version(1), version::kRehearsal};

class VersionsTest : public ::testing::Test, public TrioBase {
 protected:
  VersionsTest() : TrioBase(1) {}
  ~VersionsTest() override { End(); }

  // Ends the member's process, if there is one, and starts a program in its place.
  void Start(size_t i, Range speaks) {
    hosts_[i]->Kill(env::sim::CrashKind::kProcess);
    TrioBase::Start(i, [this, speaks](MemberOptions& o, env::sim::Process&) {
      o.replica.heartbeat_interval = heartbeat_interval_;
      o.replica.election_timeout = election_timeout_;
      o.speaks = speaks;
    });
  }
  void StartAll(Range speaks) {
    for (size_t i = 0; i < kMembers; ++i) Start(i, speaks);
  }
  void Run() { world_.RunFor(seconds(10)); }

  // The version that the running members agree on, once all have applied the same entries.
  Version Agreed() {
    Run();
    Version agreed{0};
    for (const auto& member : members_) {
      if (member == nullptr) continue;
      EXPECT_TRUE(member->replica().health().ok()) << member->replica().health();
      EXPECT_EQ(member->replica().stats().frames_not_understood, 0u);
      EXPECT_TRUE(agreed.value == 0 || member->versions().agreed() == agreed);
      agreed = member->versions().agreed();
    }
    return agreed;
  }
  // Whether the log has anything of the rehearsed version.
  bool Rehearsed() { return members_[2]->store().revision() > 1; }

  bool Put(size_t i) {
    return ProposeAndWait(i, command::Kind::kPut, PutOf("k"), seconds(20)).ok();
  }
  void StopAll() {
    for (size_t i = 0; i < kMembers; ++i) Kill(i);
  }
  bool IsRefused(size_t i) {
    const auto refuses = [](const transport::PeerStats& peer) {
      return !peer.connected && peer.last_error.find("start a newer program") != std::string::npos;
    };
    return Until([&] { return std::ranges::all_of(processes_[i]->peer_stats(), refuses); });
  }

  env::Duration heartbeat_interval_ = milliseconds(50);
  env::Duration election_timeout_ = milliseconds(500);
};

TEST_F(VersionsTest, TheVersionRisesWithTheLastMemberThatIsReplaced) {
  StartAll(kOld);
  EXPECT_EQ(Agreed(), kOld.highest);
  Start(0, kNew);
  EXPECT_EQ(Agreed(), kOld.highest);
  Start(1, kNew);
  EXPECT_EQ(Agreed(), kOld.highest);
  // Until then each member may be downgraded.
  Start(0, kOld);
  Run();
  Start(2, kNew);
  EXPECT_EQ(Agreed(), kOld.highest);
  EXPECT_FALSE(Rehearsed());
  Start(0, kNew);
  EXPECT_EQ(Agreed(), kNew.highest);
  EXPECT_TRUE(Rehearsed());
  const auto hash = members_[0]->store().Hash();
  ASSERT_TRUE(hash.ok());
}

TEST_F(VersionsTest, AClusterOfNewProgramsAgreesByItself) {
  StartAll(kNew);
  EXPECT_EQ(Agreed(), kNew.highest);
}

TEST_F(VersionsTest, AMajorityOfFoundersBeginsAtTheNewestVersion) {
  Start(0, kNew);
  Start(1, kNew);
  ASSERT_TRUE(Until([&] { return members_[0] != nullptr; }));
  ASSERT_TRUE(Put(0));  // it waits at the gate
  EXPECT_EQ(members_[0]->versions().agreed(), kNew.highest);
  // Both can get the first stores, and the third one cannot.
  for (size_t i = 0; i < kMembers; ++i)
    EXPECT_EQ(members_[0]->versions().HasPublished(first_[i].id), i < 2) << i;
  Start(2, kOld);
  Run();
  EXPECT_TRUE(IsRefused(2));
  EXPECT_EQ(members_[2]->replica().status().last_index, LogIndex());
  Start(2, kNew);
  EXPECT_EQ(Agreed(), kNew.highest);
  EXPECT_TRUE(members_[0]->versions().HasPublished(first_[2].id));
}

TEST_F(VersionsTest, ALateFounderGetsAReplicaOfTheStoresThatWereMadeWithoutIt) {
  Start(0, kNew);
  Start(1, kNew);
  ASSERT_TRUE(Until([&] { return members_[0] != nullptr; }));
  std::optional<Result<placement::StoreRecord>> made;
  FirstLoop(0).Post([&] {
    processes_[0]->admin().Create(
        {.name = "a",
         .kind = std::string(placement::kEtcdKind),
         .where = {.copies = placement::kEverywhere}},
        processes_[0]->executor().Now() + seconds(20),
        [&](Result<placement::StoreRecord> record) { made.emplace(std::move(record)); });
  });
  ASSERT_TRUE(Until([&] { return made.has_value(); }));
  ASSERT_TRUE(made->ok()) << made->status();
  EXPECT_EQ((*made)->wanted.members.size(), 2u);
  const auto serves = [&](size_t i) {
    return processes_[i] != nullptr && processes_[i]->StatusOf((*made)->group).serves;
  };
  EXPECT_TRUE(Until([&] { return serves(0) && serves(1); }));
  Start(2, kNew);
  EXPECT_TRUE(Until([&] { return serves(2); }));
}

TEST_F(VersionsTest, FoundersOfTwoReleasesBeginAtTheOlderOne) {
  Start(0, kNew);
  Start(1, kOld);
  EXPECT_EQ(Agreed(), kOld.highest);
}

TEST_F(VersionsTest, OldDataMigratesWithABareMajorityAndServesNobodyBefore) {
  StartAll(kBeforeServed);
  ASSERT_EQ(Agreed(), kBeforeServed.highest);
  ASSERT_TRUE(Put(0));
  StopAll();
  Start(0, kNew);
  Start(2, kBeforeServed);
  Run();
  EXPECT_EQ(ProposeAndWait(0, command::Kind::kPut, PutOf("k")).reason(), Reason::kTimedOut);
  const Outcome early = Propose(0, command::Kind::kPut, PutOf("k"), seconds(30));
  Start(1, kNew);
  ASSERT_TRUE(Until([&] { return early->has_value(); }));
  EXPECT_TRUE((*early)->ok()) << **early;
  EXPECT_EQ(members_[0]->store().revision(), 3);
  // A later version waits for the third member, as in any upgrade.
  EXPECT_EQ(members_[0]->versions().agreed(), version::kOldestServed);
  EXPECT_TRUE(IsRefused(2));
  Start(2, kNew);
  EXPECT_EQ(Agreed(), kNew.highest);
}

// No state was flushed, so each member begins again with the version of an empty log.
TEST_F(VersionsTest, ARestartIsNotTakenForABirth) {
  StartAll(kOld);
  ASSERT_EQ(Agreed(), kOld.highest);
  StopAll();
  Start(0, kNew);
  Start(1, kNew);
  EXPECT_EQ(Agreed(), kOld.highest);
}

// A script adds users as soon as its new cluster is healthy. That call waits for the version.
TEST_F(VersionsTest, ALongElectionTimeoutDoesNotDelayTheAgreement) {
  heartbeat_interval_ = seconds(10);
  election_timeout_ = seconds(50);
  for (size_t i = 0; i < kMembers; ++i) {
    Start(i, kNew);
    world_.RunFor(milliseconds(1500));  // so that their timers are out of step
  }
  const auto has_leader = [](GroupMember* m) { return m && m->replica().leader() != kNobody; };
  ASSERT_TRUE(
      Until(3 * election_timeout_, [&] { return std::ranges::all_of(members_, has_leader); }));
  const auto agrees = [](GroupMember* m) { return m->versions().agreed() == kNew.highest; };
  EXPECT_TRUE(Until(seconds(1), [&] { return std::ranges::all_of(members_, agrees); }));
}

TEST_F(VersionsTest, TheVersionMayRiseInSteps) {
  constexpr Range kBetween{Version(1), version::kSeventh};
  StartAll(kOld);
  EXPECT_EQ(Agreed(), kOld.highest);
  for (size_t i = 0; i < kMembers; ++i) Start(i, kBetween);
  EXPECT_EQ(Agreed(), kBetween.highest);
  EXPECT_FALSE(Rehearsed());
  for (size_t i = 0; i < kMembers; ++i) Start(i, kNew);
  EXPECT_EQ(Agreed(), kNew.highest);
}

TEST_F(VersionsTest, AVersionIsPublishedOnce) {
  StartAll(kOld);
  Run();
  const LogIndex before = members_[0]->replica().status().commit_index;
  const Term term = members_[0]->replica().term();
  Run();
  EXPECT_EQ(members_[0]->replica().status().commit_index, before);
  Start(1, kOld);
  Run();
  // Only the no-op of a new leader is added, if the restarted member was the leader.
  const uint64_t terms = members_[0]->replica().term().value - term.value;
  EXPECT_LE(members_[0]->replica().status().commit_index, before + terms);
}

TEST_F(VersionsTest, AMemberThatIsAwayCountsAsWhatItPublishedLast) {
  StartAll(kOld);
  Run();
  Start(0, kNew);
  Start(1, kNew);
  Run();
  hosts_[2]->Kill(env::sim::CrashKind::kPower);
  EXPECT_EQ(Agreed(), kOld.highest);
  Start(2, kNew);
  EXPECT_EQ(Agreed(), kNew.highest);
  // From now on an absent member does not delay anything, and returns with the version it had.
  hosts_[2]->Kill(env::sim::CrashKind::kPower);
  Run();
  Start(2, kNew);
  EXPECT_EQ(Agreed(), kNew.highest);
}

TEST_F(VersionsTest, AnOlderProgramIsRefusedOnceTheVersionHasRisen) {
  StartAll(kNew);
  ASSERT_EQ(Agreed(), kNew.highest);
  // This member's files hold the agreed version, so the old program refuses to start.
  members_[0]->store().Flush();
  Run();
  Start(0, kOld);
  Run();
  EXPECT_EQ(opened_[0].code(), StatusCode::kFailedPrecondition) << opened_[0];
  // This member's state does not hold it yet, but its lineage does.
  Start(1, kOld);
  Run();
  EXPECT_NE(opened_[1].message().find("this program speaks 1 to 6: start"), std::string::npos)
      << opened_[1];
  // With the right programs, all continue.
  Start(0, kNew);
  Start(1, kNew);
  EXPECT_EQ(Agreed(), kNew.highest);
}

}  // namespace
}  // namespace cairn::member::versions_sim_test

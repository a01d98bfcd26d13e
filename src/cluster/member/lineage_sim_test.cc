// Clusters with the same flags, and so with the same ids:
// docs/internals/leadership.md#a-clusters-identity.
#include <gtest/gtest.h>

#include <algorithm>

#include "src/base/fixed_words.h"
#include "src/cluster/member/trio_harness.h"
#include "src/cluster/membership/lineage.h"
#include "src/cluster/version/versions.h"

namespace cairn::member::lineage_sim_test {
namespace {

using env::seconds;
using env::sim::CrashKind;
using version::kFifth;
using version::kSixth;

class Lineages : public ::testing::TestWithParam<int>, public TrioBase {
 protected:
  Lineages() : TrioBase(GetParam()) {}
  ~Lineages() override { End(); }

  void Run(std::initializer_list<size_t> members, version::Version speaks = kSixth) {
    speaks_ = speaks;
    for (const size_t i : members) {
      Kill(i, CrashKind::kPower);
      Start(i, [speaks](MemberOptions& o, env::sim::Process&) {
        o.speaks.highest = speaks;
        o.membership.strict_reconfig_check = false;
      });
      ASSERT_TRUE(Until([&] { return processes_[i] != nullptr; })) << opened_[i];
    }
  }
  bool Put(size_t i) {
    return ProposeAndWait(i, command::Kind::kPut, PutOf("k"), seconds(20)).ok();
  }
  uint64_t Identity(size_t i) { return processes_[i]->identity(); }
  bool AllAgree() {
    return Until([&] {
      return Identity(0) != 0 && Identity(0) == Identity(1) && Identity(1) == Identity(2);
    });
  }
  bool Leads(size_t i) {
    return members_[i] != nullptr && members_[i]->replica().leader() == first_[i].id;
  }
  size_t AwaitLeader() {
    size_t i = 0;
    EXPECT_TRUE(Until([&] {
      for (i = 0; i < kMembers; ++i) {
        if (Leads(i)) return true;
      }
      return false;
    }));
    return i % kMembers;
  }
  // All stop. Data below kSixth is left as its release has written it, without a lineage.
  void StopAll() {
    for (size_t i = 0; i < kMembers; ++i) Kill(i);
    for (size_t i = 0; i < kMembers && speaks_ < kSixth; ++i) {
      ASSERT_TRUE(hosts_[i]->disk().Lose("/data/lineage"));
      ASSERT_TRUE(hosts_[i]->disk().Lose("/data/lineage.copy"));
    }
  }
  // The first two also lose their disks.
  void LoseMajority() {
    StopAll();
    for (size_t i = 0; i < 2; ++i) ASSERT_TRUE(hosts_[i]->disk().Lose("/data"));
  }
  // The third member misses a write, and then meets one of the two that have lost it.
  void ExpectNoLeaderAfterLoss(version::Version before) {
    Run({0, 1, 2}, before);
    ASSERT_TRUE(Until([&] { return members_[2]->versions().agreed() == before; }));
    for (size_t i = 0; i < kMembers; ++i) {  // as a server does when it starts
      etcdserverpb::Member named;
      named.set_id(first_[i].id.value);
      named.set_name(hosts_[i]->name());
      ASSERT_TRUE(ProposeAndWait(i, command::Kind::kMemberAttributes, named, seconds(20)).ok());
    }
    world_.RunFor(seconds(1));  // a member writes its commit index only once a heartbeat
    ASSERT_TRUE(Put(2) && Put(2));
    Kill(2);
    ASSERT_TRUE(Put(AwaitLeader()));
    LoseMajority();
    Run({0, 2});
    EXPECT_FALSE(Until(seconds(20), [&] { return Leads(0) || Leads(2); }));
    EXPECT_EQ(Identity(0), 0u);
  }
  void ExpectThirdStaysApart() {
    Run({2});
    const LogIndex last = members_[2]->replica().status().last_index;
    EXPECT_FALSE(Until(seconds(10), [&] { return members_[2]->replica().leader() != kNobody; }));
    EXPECT_TRUE(Put(0));
    EXPECT_EQ(members_[2]->replica().status().last_index, last);
    EXPECT_TRUE(members_[2]->replica().health().ok());
    EXPECT_NE(Identity(2), Identity(0));
    const auto refuses = [](const transport::PeerStats& peer) {
      return ReasonIn(peer.last_error) == Reason::kDifferentClusters;
    };
    EXPECT_TRUE(Until([&] { return std::ranges::all_of(processes_[2]->peer_stats(), refuses); }));
  }

  version::Version speaks_;  // of the last start
};
INSTANTIATE_TEST_SUITE_P(Seeds, Lineages, ::testing::Range(1, 4));

TEST_P(Lineages, AMajorityHasAnIdentityWithItsFirstWrite) {
  Run({0, 1});
  ASSERT_TRUE(Put(1));
  const uint64_t identity = Identity(1);
  EXPECT_NE(identity, 0u);
  EXPECT_EQ(identity % 2, 0u);
  Run({0, 1, 2});
  EXPECT_TRUE(AllAgree());
  EXPECT_EQ(Identity(2), identity);
}

TEST_P(Lineages, FoundersAgreeHoweverEarlyTheirLeadersFail) {
  Run({0, 1, 2});
  for (int round = 0; round < 3; ++round) {
    const size_t leader = AwaitLeader();
    Cut(leader, /*sends=*/round < GetParam());
    world_.RunFor(env::milliseconds(100));
    Run({leader});
    world_.network().HealAll();
  }
  EXPECT_TRUE(AllAgree() && Put(0) && Put(1) && Put(2));
}

TEST_P(Lineages, AnOldMemberStaysApartThoughOneCopyOfItsLineageIsDamaged) {
  Run({0, 1, 2});
  ASSERT_TRUE(Put(2));
  const uint64_t old = Identity(2);
  LoseMajority();
  ASSERT_TRUE(hosts_[2]->disk().FlipBit("/data/lineage.copy", 10, 0));
  Run({0, 1});
  ASSERT_TRUE(Put(0));
  ExpectThirdStaysApart();
  EXPECT_EQ(Identity(2), old);
}

TEST_P(Lineages, DataFromBeforeIdentitiesStaysApart) {
  Run({0, 1, 2}, kFifth);
  ASSERT_TRUE(Put(2) && Put(2));
  LoseMajority();
  Run({0, 1});
  ASSERT_TRUE(Put(0));
  ExpectThirdStaysApart();
}

TEST_P(Lineages, EmptyMembersThatMeetTheOldOneBeforeTheirElectionDoNotMixWithIt) {
  ExpectNoLeaderAfterLoss(kSixth);
  Run({1});
  ASSERT_TRUE(Put(AwaitLeader()));
  ExpectThirdStaysApart();
}

TEST_P(Lineages, AnEmptyMemberDoesNotElectOneWithDataFromBeforeIdentities) {
  ExpectNoLeaderAfterLoss(kFifth);
}

TEST_P(Lineages, AFounderThatNeverHeardALeaderVotesAfterAnotherHasFailed) {
  Run({2});
  Kill(2);
  Run({0, 1});
  ASSERT_TRUE(Put(1));
  // A restore writes such a record for members that have never run.
  std::string speaks;
  command::Encode(command::Kind::kMemberVersion,
                  version::EncodePublished({first_[2].id, {version::kFirst, kSixth}}), &speaks);
  hosts_[1]->process()->Post([this, speaks] {
    const env::Time deadline = members_[1]->env().executor.Now() + seconds(20);
    members_[1]->replica().Propose(speaks, deadline, [](const Result<std::string>&) {});
  });
  ASSERT_TRUE(Until([&] { return members_[1]->versions().Of(first_[2].id).has_value(); }));
  ASSERT_TRUE(Put(1) && Put(1));
  const uint64_t identity = Identity(1);
  Kill(0);
  Run({1, 2});
  ASSERT_TRUE(Put(2));
  EXPECT_EQ(Identity(2), identity);
}

TEST_P(Lineages, ANewClusterCannotTellAnOldMemberThatItWasRemoved) {
  Run({0, 1, 2});
  ASSERT_TRUE(Put(2));
  LoseMajority();
  Run({0, 1});
  world_.RunFor(seconds(10));
  etcdserverpb::MemberRemoveRequest remove;
  remove.set_id(first_[2].id.value);
  ASSERT_TRUE(ProposeAndWait(0, command::Kind::kMemberRemove, remove).ok());
  ExpectThirdStaysApart();
}

TEST_P(Lineages, AnUpgradedClusterGetsAnIdentityAlsoForAMemberThatIsAway) {
  Run({0, 1, 2}, kFifth);
  ASSERT_TRUE(Put(0));
  StopAll();
  Run({0, 1});
  ASSERT_TRUE(Until([&] { return Identity(0) != 0; }));
  EXPECT_EQ(Identity(0) % 2, 1u);
  Run({2});
  EXPECT_TRUE(AllAgree() && Put(2));
}

TEST(Conflict, OnlyAProposalFromBeforeTheSettlingTermMayDiffer) {
  const auto proposal = [](uint64_t identity, uint64_t term, bool settled = false) {
    return transport::Lineage{.identity = identity, .term = Term(term), .settled = settled};
  };
  EXPECT_FALSE(membership::Conflict(proposal(1, 1), proposal(2, 2)));
  EXPECT_TRUE(membership::Conflict(proposal(1, 2), proposal(2, 2)));
  for (const uint64_t term : {1, 2, 3}) {
    EXPECT_EQ(membership::Conflict(proposal(1, term), proposal(2, 2, true)), term >= 2);
    EXPECT_TRUE(membership::Conflict(proposal(1, term, true), proposal(2, 2, true)));
    EXPECT_FALSE(membership::Conflict(proposal(2, term), proposal(2, 2, true)));
  }
}

}  // namespace
}  // namespace cairn::member::lineage_sim_test

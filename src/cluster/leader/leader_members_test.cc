// Tests the leader's decisions on membership changes, and the changes that it makes on its own. The
// records are real; the test controls the state of the replica.
#include "src/cluster/leader/leader_members.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>
#include <map>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/base/wire.h"
#include "src/cluster/membership/errors.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/replica_harness.h"
#include "src/services/etcd/state/appliers/membership_applier.h"
#include "src/services/etcd/state/apply_harness.h"

namespace cairn::leader::leader_members_test {
namespace {

using etcd::ApplyHarness;
using etcd::kCluster;
using etcd::kMember;
using etcd::ToProto;
using ::testing::ElementsAre;
using ::testing::IsEmpty;
using ::testing::SizeIs;

constexpr NodeId kTwo{2}, kThree{3}, kNew{9};

class LeadingReplica final : public replica::IdleReplica {
 public:
  LeadingReplica() { leader_now = kMember; }

  raft::NodeStatus node;
  ConfHandler judge;
  std::vector<replica::UnappliedConf> unapplied;
  std::vector<std::string> proposed, undone;
  std::vector<ProposeDone> waiting;

  void ProposeConfChange(std::string_view command, env::Time, ProposeDone done) override {
    proposed.emplace_back(command);
    waiting.push_back(std::move(done));
  }
  void SetConfHandler(ConfHandler handler) override { judge = std::move(handler); }
  Status UndoConfChange(std::string_view command) override {
    undone.emplace_back(command);
    return OkStatus();
  }
  std::vector<replica::UnappliedConf> UnappliedConfs() const override { return unapplied; }
  raft::NodeStatus status() const override { return node; }
};

class LeaderMembersTest : public ::testing::Test {
 protected:
  // Member 0x11 is the first configuration and has started. Members two and three are added as
  // `how` says.
  void SetUp() override {
    replica_.node.role = raft::Role::kLeader;
    replica_.node.conf.voters = {kMember};
    Live(kMember);
    Publish(kMember);
    const auto connected_since = [this](NodeId id) -> std::optional<env::Time> {
      const auto at = connected_.find(id);
      return at == connected_.end() ? std::nullopt : std::optional(at->second);
    };
    members_ = std::make_unique<LeaderMembers>(executor(), replica_, apply_.cluster(), kMember,
                                               connected_since, LeaderMembersOptions());
    members_->OnReplicaChanged();
  }
  void TearDown() override { members_.reset(); }

  env::Executor& executor() { return *apply_.harness().host().process(); }
  void RunFor(int ms) { apply_.harness().world().RunFor(env::milliseconds(ms)); }

  static std::string Command(command::Kind kind, const google::protobuf::Message& message) {
    std::string command;
    command::Encode(kind, message.SerializeAsString(), &command);
    return command;
  }
  static std::string AddCommand(NodeId id, const std::string& url, bool learner = false) {
    etcdserverpb::Member member;
    member.set_id(id.value);
    if (!url.empty()) member.add_peerurls(url);
    member.set_islearner(learner);
    return Command(command::Kind::kMemberAdd, member);
  }
  static std::string RemoveCommand(NodeId id) {
    etcdserverpb::MemberRemoveRequest request;
    request.set_id(id.value);
    return Command(command::Kind::kMemberRemove, request);
  }
  static std::string PromoteCommand(NodeId id) {
    etcdserverpb::MemberPromoteRequest request;
    request.set_id(id.value);
    return Command(command::Kind::kMemberPromote, request);
  }
  static std::string Url(NodeId id) { return "http://m" + std::to_string(id.value) + ":2380"; }

  Result<std::string> ApplyConf(const std::string& command) {
    return apply_.applier().ApplyConf(apply_.harness().next(), replica_.node.conf, command, true);
  }
  // From here on the configuration contains it as a learner.
  Result<std::string> Add(NodeId id, bool learner = false) {
    std::vector<NodeId>& learners = replica_.node.conf.learners;
    learners.push_back(id);
    std::ranges::sort(learners);
    return ApplyConf(AddCommand(id, Url(id), learner));
  }
  void Publish(NodeId id) {
    etcdserverpb::Member attributes;
    attributes.set_id(id.value);
    attributes.set_name("started");
    ASSERT_TRUE(apply_.ApplyBytes(Command(command::Kind::kMemberAttributes, attributes)).ok());
  }
  raft::PeerStatus& Live(NodeId id, bool live = true) {
    auto at = std::ranges::find(replica_.node.peers, id, &raft::PeerStatus::id);
    if (at == replica_.node.peers.end()) {
      at = replica_.node.peers.insert(at, raft::PeerStatus());
      at->id = id;
    }
    at->recent_active = live;
    if (id != kMember) connected_[id] = executor().Now() - env::seconds(5);
    return *at;
  }
  // Adds a voter that has started and is alive.
  void AddVoter(NodeId id) {
    ASSERT_TRUE(Add(id).ok());
    std::erase(replica_.node.conf.learners, id);
    replica_.node.conf.voters.push_back(id);
    std::ranges::sort(replica_.node.conf.voters);
    ASSERT_TRUE(ApplyConf(PromoteCommand(id)).ok());
    Publish(id);
    Live(id);
  }
  std::string Judge(const std::string& command) {
    const auto changes = replica_.judge(command);
    if (!changes.ok()) return changes.status().ToString();
    EXPECT_THAT(*changes, SizeIs(1));
    static constexpr const char* kKinds[] = {"voter ", "learner ", "remove "};
    return kKinds[static_cast<int>((*changes)[0].kind)] + std::to_string((*changes)[0].node.value);
  }

  ApplyHarness apply_;
  LeadingReplica replica_;
  std::map<NodeId, env::Time> connected_;
  std::unique_ptr<LeaderMembers> members_;
};

TEST_F(LeaderMembersTest, EveryNewMemberBeginsAsALearner) {
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew))), "learner 9");
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew), true)), "learner 9");
}

TEST_F(LeaderMembersTest, ImpossibleAdditionsAreRefusedInEtcdsWords) {
  AddVoter(kTwo);
  EXPECT_EQ(Judge(AddCommand(kTwo, "http://other:1")), membership::MemberExists().ToString());
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kTwo))), membership::PeerUrlsExist().ToString());
  EXPECT_EQ(Judge(AddCommand(kNew, "")), membership::BadUrls().ToString());
  ASSERT_TRUE(Add(kThree, true).ok());
  std::erase(replica_.node.conf.learners, kThree);
  ASSERT_TRUE(ApplyConf(RemoveCommand(kThree)).ok());
  EXPECT_EQ(Judge(AddCommand(kThree, Url(kThree))), membership::MemberExists().ToString())
      << "an id that was removed never comes back";
  ASSERT_TRUE(Add(NodeId(5), true).ok());
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew), true)), membership::TooManyLearners().ToString());
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew))), "learner 9") << "a voter to be does not count";
}

TEST_F(LeaderMembersTest, NothingIsAddedWhileAVoterIsAwayOrTooFewHaveStarted) {
  AddVoter(kTwo);
  Live(kTwo, false);
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew))), membership::Unhealthy().ToString());
  Live(kTwo);
  // Three was added but has never started.
  ASSERT_TRUE(Add(kThree).ok());
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew))), membership::NotEnoughStarted().ToString());
  Publish(kThree);
  Live(kThree);
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew))), membership::NotEnoughStarted().ToString())
      << "it does not vote yet";
  EXPECT_EQ(Judge(RemoveCommand(kThree)), "remove 3") << "so nobody needs it either";
  ASSERT_TRUE(ApplyConf(PromoteCommand(kThree)).ok());
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew))), "learner 9");
}

// The core still takes it for active. A member that has just connected may be gone again soon.
TEST_F(LeaderMembersTest, ADeadVoterIsNoticedByItsConnection) {
  AddVoter(kTwo);
  AddVoter(kThree);
  connected_.erase(kThree);
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew))), membership::Unhealthy().ToString());
  EXPECT_EQ(Judge(RemoveCommand(kTwo)), membership::Unhealthy().ToString());
  EXPECT_EQ(Judge(RemoveCommand(kThree)), "remove 3");
  connected_[kThree] = executor().Now();
  RunFor(900);
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew))), membership::Unhealthy().ToString());
  EXPECT_EQ(Judge(RemoveCommand(kTwo)), membership::Unhealthy().ToString());
  RunFor(200);
  EXPECT_EQ(Judge(AddCommand(kNew, Url(kNew))), "learner 9");
  EXPECT_EQ(Judge(RemoveCommand(kTwo)), "remove 2");
  ASSERT_TRUE(Add(kNew, true).ok());
  Live(kNew).caught_up = true;
  connected_.erase(kNew);
  EXPECT_EQ(Judge(PromoteCommand(kNew)), membership::LearnerNotReady().ToString());
}

TEST_F(LeaderMembersTest, NoMemberIsRemovedThatTheMajorityNeeds) {
  EXPECT_EQ(Judge(RemoveCommand(kMember)), membership::NotEnoughStarted().ToString());
  EXPECT_EQ(Judge(RemoveCommand(kTwo)), membership::MemberNotFound().ToString());
  AddVoter(kTwo);
  AddVoter(kThree);
  EXPECT_EQ(Judge(RemoveCommand(kMember)), "remove 17") << "the leader too";
  EXPECT_EQ(Judge(RemoveCommand(kTwo)), "remove 2");
  Live(kTwo, false);
  EXPECT_EQ(Judge(RemoveCommand(kTwo)), "remove 2") << "it is not needed, for it is away";
  EXPECT_EQ(Judge(RemoveCommand(kThree)), membership::Unhealthy().ToString());
}

TEST_F(LeaderMembersTest, ALearnerIsPromotedOnceItHasCaughtUp) {
  ASSERT_TRUE(Add(kTwo, true).ok());
  EXPECT_EQ(Judge(PromoteCommand(kTwo)), membership::LearnerNotReady().ToString());
  Live(kTwo).caught_up = true;
  EXPECT_EQ(Judge(PromoteCommand(kTwo)), "voter 2");
  EXPECT_EQ(Judge(PromoteCommand(kMember)), membership::NotLearner().ToString());
  EXPECT_EQ(Judge(PromoteCommand(kThree)), membership::MemberNotFound().ToString());
  RunFor(1000);
  EXPECT_THAT(replica_.proposed, IsEmpty()) << "a learner is promoted when somebody asks for it";
}

TEST_F(LeaderMembersTest, AVoterToBeIsPromotedByTheLeaderItself) {
  ASSERT_TRUE(Add(kTwo).ok());
  Live(kTwo);
  RunFor(1000);
  EXPECT_THAT(replica_.proposed, IsEmpty());
  Live(kTwo).caught_up = true;
  RunFor(1000);
  EXPECT_THAT(replica_.proposed, ElementsAre(PromoteCommand(kTwo))) << "once, until it is answered";
  replica_.waiting[0](Status(StatusCode::kUnavailable, "no"));
  RunFor(150);
  EXPECT_THAT(replica_.proposed, SizeIs(2));
  replica_.leader_now = kThree;
  members_->OnReplicaChanged();
  replica_.waiting[1](std::string());
  RunFor(1000);
  EXPECT_THAT(replica_.proposed, SizeIs(2)) << "it leads no more";
}

TEST_F(LeaderMembersTest, APromotionThatIsNotCommittedInTimeIsUndone) {
  ASSERT_TRUE(Add(kTwo).ok());
  replica_.node.conf = {{kTwo, kMember}, {}, {}, {}, false};
  replica_.node.conf_committed = false;
  replica_.node.conf_index = LogIndex(7);
  replica_.unapplied = {
      {LogIndex(7), replica_.node.conf, SharedBytes::Copy(PromoteCommand(kTwo)), false}};
  RunFor(550);
  EXPECT_THAT(replica_.undone, IsEmpty());
  RunFor(200);
  ASSERT_THAT(replica_.undone, SizeIs(1));
  // Then both entries are applied.
  ASSERT_TRUE(ApplyConf(PromoteCommand(kTwo)).ok());
  EXPECT_FALSE(apply_.cluster().Find(kTwo)->joining);
  ASSERT_TRUE(ApplyConf(replica_.undone[0]).ok());
  EXPECT_TRUE(apply_.cluster().Find(kTwo)->joining);
}

TEST_F(LeaderMembersTest, TheRemovalOfAVoterIsUndoneBeforeItHasLeft) {
  AddVoter(kTwo);
  AddVoter(kThree);
  const raft::ConfState before = replica_.node.conf;
  replica_.node.conf = {{kTwo, kMember}, before.voters, {}, {}, true};
  replica_.node.conf_committed = false;
  replica_.node.conf_index = LogIndex(7);
  replica_.unapplied = {
      {LogIndex(7), replica_.node.conf, SharedBytes::Copy(RemoveCommand(kThree)), false}};
  RunFor(750);
  ASSERT_THAT(replica_.undone, ElementsAre(""));
  // Then both entries are applied.
  etcdserverpb::MemberRemoveResponse answer;
  const auto bytes = ApplyConf(RemoveCommand(kThree));
  ASSERT_TRUE(bytes.ok() && answer.ParseFromString(*bytes));
  EXPECT_EQ(answer.members_size(), 2) << "it is given when the member is out";
  EXPECT_TRUE(apply_.cluster().Find(kThree).has_value());
  replica_.node.conf = before;
  ASSERT_TRUE(ApplyConf("").ok());
  EXPECT_TRUE(apply_.cluster().Find(kThree).has_value());
  // No undo in these cases. After a change in one step, the member may already have been told. And
  // the end of a joint configuration is decided.
  replica_.undone.clear();
  for (const bool by_leader : {false, true}) {
    replica_.node.conf.voters = {kTwo, kMember};
    replica_.unapplied[0] = {LogIndex(9), replica_.node.conf,
                             SharedBytes::Copy(RemoveCommand(kThree)), by_leader};
    replica_.node.conf_index = LogIndex(9);
    RunFor(2000);
    EXPECT_THAT(replica_.undone, IsEmpty());
  }
}

TEST_F(LeaderMembersTest, ARemovedVoterIsAMemberUntilTheJointConfigurationEnds) {
  AddVoter(kTwo);
  AddVoter(kThree);
  const std::vector<NodeId> all = replica_.node.conf.voters;
  replica_.node.conf = {{kTwo, kMember}, all, {}, {}, true};
  ASSERT_TRUE(ApplyConf(RemoveCommand(kThree)).ok());
  EXPECT_FALSE(apply_.cluster().Removed(kThree));
  replica_.node.conf = {{kTwo, kMember}, {}, {}, {}, false};
  ASSERT_TRUE(ApplyConf("").ok());
  EXPECT_TRUE(apply_.cluster().Removed(kThree));
  EXPECT_THAT(apply_.cluster().Members(), SizeIs(2));
}

// A survivor's log contains configurations from before it joined, when it only knows itself.
TEST_F(LeaderMembersTest, WhoIsNotInAConfigurationYetHasNotLeftIt) {
  replica_.node.conf = {{NodeId(5)}, {}, {}, {}, false};
  ASSERT_TRUE(Add(kTwo).ok());
  EXPECT_FALSE(apply_.cluster().Removed(kMember));
}

// ---- In the state machine ----

TEST_F(LeaderMembersTest, AnswersNameTheMembersAsTheyAreThen) {
  etcdserverpb::MemberAddResponse added;
  const auto bytes = Add(kTwo);
  ASSERT_TRUE(bytes.ok() && added.ParseFromString(*bytes));
  EXPECT_EQ(added.member().id(), 2u);
  EXPECT_FALSE(added.member().islearner()) << "users see a voter";
  EXPECT_EQ(added.members_size(), 2);
  EXPECT_EQ(added.header().revision(), 0);
  EXPECT_EQ(added.header().cluster_id(), kCluster.value);
  EXPECT_TRUE(apply_.cluster().Find(kTwo)->joining);
  EXPECT_EQ(apply_.store().revision(), 1) << "members are no keys";
}

TEST_F(LeaderMembersTest, ANewVoterIsListedAsStartedOnceItVotes) {
  ASSERT_TRUE(Add(kTwo).ok());
  Publish(kTwo);
  const auto name = [this] { return ToProto(*apply_.cluster().Find(kTwo)).name(); };
  EXPECT_EQ(name(), "");
  ASSERT_TRUE(ApplyConf(PromoteCommand(kTwo)).ok());
  EXPECT_EQ(name(), "started");
}

TEST_F(LeaderMembersTest, ConfigurationAndRecordsAreDurableTogether) {
  ASSERT_TRUE(Add(kTwo).ok());
  members_.reset();
  apply_.harness().FlushAll();
  apply_.Restart();
  EXPECT_TRUE(apply_.cluster().Find(kTwo).has_value());
  const auto record = apply_.store().System(replica::kConfRecord);
  ASSERT_TRUE(record.has_value());
  WireReader reader(*record);
  const auto conf = raft::conf_change::ReadConfState(reader);
  ASSERT_TRUE(conf.ok()) << conf.status();
  EXPECT_EQ(*conf, replica_.node.conf);
}

TEST_F(LeaderMembersTest, WithoutAChangeOfTheConfigurationNobodyIsAdded) {
  const auto outcome = apply_.ApplyBytes(AddCommand(kTwo, Url(kTwo)));
  EXPECT_EQ(outcome.status().code(), StatusCode::kInvalidArgument);
  EXPECT_FALSE(apply_.cluster().Find(kTwo).has_value());
}

TEST_F(LeaderMembersTest, PeerUrlsAreUpdatedUnlessAnotherHasThem) {
  ASSERT_TRUE(Add(kTwo).ok());
  etcdserverpb::MemberUpdateRequest request;
  request.set_id(2);
  request.add_peerurls("http://b:1");
  request.add_peerurls("http://a:1");
  ASSERT_TRUE(apply_.ApplyBytes(Command(command::Kind::kMemberUpdate, request)).ok());
  EXPECT_THAT(apply_.cluster().Find(kTwo)->peer_urls, ElementsAre("http://a:1", "http://b:1"));
  request.set_peerurls(0, "http://localhost:2380");  // belongs to the first member
  EXPECT_EQ(apply_.ApplyBytes(Command(command::Kind::kMemberUpdate, request)).status(),
            membership::PeerUrlsExist());
  request.set_id(77);
  EXPECT_EQ(apply_.ApplyBytes(Command(command::Kind::kMemberUpdate, request)).status(),
            membership::MemberNotFound());
}

}  // namespace
}  // namespace cairn::leader::leader_members_test

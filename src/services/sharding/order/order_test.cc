// Tickets, the feed, now and close, with two shards that begin at "" and at "m".
#include <gtest/gtest.h>

#include "src/services/etcd/state/request_records.h"
#include "src/services/sharding/order/cluster_harness.h"
#include "src/services/sharding/order/gate_command.h"
#include "src/services/sharding/state/parts.h"

namespace cairn::sharding::order_test {

using command::Kind;
using env::milliseconds;
using env::seconds;

class OrderTest : public ::testing::Test, public ClusterHarness {
 protected:
  static constexpr size_t kGateway = 3;  // it has no copy

  explicit OrderTest(leader::AutoCompaction compaction = {}, env::Duration election = {})
      : ClusterHarness(4) {
    adjust_ = [=](member::MemberOptions& options, env::sim::Process&) {
      options.auto_compaction = compaction;
      if (election == env::Duration()) return;
      options.replica.heartbeat_interval = election / 10;
      options.replica.election_timeout = election;
    };
    StartAll();
    root_ = CreateStore("s", {"m"}, Among({0, 1, 2}));
    list_ = *NowAt(kGateway, root_)->list;
  }

  ShardedStore& store(size_t i = kGateway) { return *OrderOf(i).FindStore(root_); }
  RootMachine& root() { return OrderOf(LeaderOf(root_)).FindRoot(root_)->machine(); }
  GroupId GroupOf(const std::string& key) { return list_.Owner(key).group; }
  ShardCopy& Leading(const std::string& key) {
    return *OrderOf(LeaderOf(GroupOf(key))).FindShard(GroupOf(key));
  }

  Later<std::string> Write(const std::string& key, const std::string& command,
                           size_t i = kGateway) {
    return Begin<std::string>(i, [&](env::Time by, const auto& done) {
      store(i).Write(GroupOf(key), command, by, done);
    });
  }
  Later<std::string> BeginPut(const std::string& key, int64_t lease = 0, size_t i = kGateway) {
    etcdserverpb::PutRequest put = PutOf(key, "v");
    put.set_lease(lease);
    return Write(key, Command(Kind::kPut, put), i);
  }
  int64_t RevisionOf(const Later<std::string>& put) {
    etcdserverpb::PutResponse response;
    EXPECT_TRUE(response.ParseFromString(*Wait(put)));
    return response.header().revision();
  }
  Result<std::string> Commit(const std::string& command) {
    return Await<std::string>(
        kGateway, [&](env::Time by, const auto& done) { store().Commit(command, by, done); });
  }
  Later<LogIndex> Close(const std::string& key, const Now& now) {
    return Begin<LogIndex>(kGateway, [&](env::Time by, const auto& done) {
      store().Close(GroupOf(key), now.ItemOf(GroupOf(key)), by, done);
    });
  }
  // A part that compares the key, and may write it.
  Later<std::string> Prepare(uint64_t age, const std::string& key, bool writes = true) {
    etcdserverpb::TxnRequest txn;
    txn.add_compare()->set_key(key);
    if (writes) *txn.add_success()->mutable_request_put() = PutOf(key);
    const std::string command = codec::Encode(codec::Fixed(kPrepare), TryId{age, age, 1});
    return Write(key, command + Command(Kind::kTxn, txn));
  }
  Later<std::string> Release(uint64_t age, const std::string& key) {
    return Write(key, ReleaseCommand({age, age, 1}));
  }
  // Makes member `i` the leader of the group.
  void Lead(GroupId group, size_t i) {
    while (LeaderOf(group) != i) {
      const size_t leader = LeaderOf(group);
      On(leader, [&] {
        processes_[leader]->Find(group)->replica().TransferLeadership(first_[i].id,
                                                                      [](const Status&) {});
      });
      world_.RunFor(milliseconds(50));
    }
  }

  GroupId root_;
  ShardList list_;
};

TEST_F(OrderTest, RevisionsFollowRealTimeOverShardsAndLeaders) {
  ASSERT_EQ(list_.shards.size(), 2u);
  int64_t last = 0;
  for (size_t round = 0; round < 6; ++round) {
    const auto during = BeginPut("b");
    Lead(round % 2 == 0 ? root_ : GroupOf("a"), round % 3);
    EXPECT_GT(RevisionOf(during), last);
    for (const char* key : {"a", "z"}) {
      const int64_t revision = RevisionOf(BeginPut(key, 0, round % 4));
      EXPECT_GT(revision, std::exchange(last, revision));
      EXPECT_GE(NowAt(round % 4, root_)->revision, revision);
    }
  }
  EXPECT_TRUE(IsMoved(Wait(Write("a", Command(Kind::kPut, PutOf("z")))).status()));
}

TEST_F(OrderTest, ARootThatIsCutOffGivesNoTicketAndNoNow) {
  Lead(root_, 0);
  Lead(GroupOf("a"), 1);
  Lead(GroupOf("z"), 2);
  const int64_t before = RevisionOf(BeginPut("a"));
  ASSERT_TRUE(NowAt(kGateway, root_).ok());
  for (const size_t i : {1, 2}) world_.network().Block(*hosts_[i], *hosts_[0]);
  const auto now =
      Begin<Now>(kGateway, [&](env::Time by, const auto& done) { store().AskNow(by, done); });
  const auto put = BeginPut("a");
  EXPECT_GT(Wait(now)->revision, before + 1'000'000) << "it is of a later term";
  EXPECT_GT(RevisionOf(put), before + 1'000'000);
}

TEST_F(OrderTest, AShardThatIsCutOffClosesNothing) {
  Lead(root_, 0);
  Lead(GroupOf("a"), 1);
  ASSERT_TRUE(Wait(BeginPut("a")).ok());
  const Now now = *NowAt(kGateway, root_);
  const LogIndex before = *Wait(Close("a", now));
  for (const size_t i : {0, 2}) world_.network().Block(*hosts_[i], *hosts_[1]);
  EXPECT_GT(Wait(Close("a", now))->value, before.value) << "it is of a later term";
}

// Its successors may have newer writes by then, so a read there could be stale.
TEST_F(OrderTest, ASealedShardClosesNothing) {
  ASSERT_TRUE(Wait(BeginPut("a")).ok());
  const Now now = *NowAt(kGateway, root_);
  const std::vector<Shard> from = {list_.Owner("a")}, to = {{GroupId(100), {"", "m"}}};
  ASSERT_TRUE(Commit(ReplaceCommand(from, to)).ok());
  ASSERT_TRUE(Wait(Close("a", now)).ok());
  ASSERT_TRUE(Commit(StepCommand(to[0].group, Replacement::Step::kSealed)).ok());
  ASSERT_TRUE(
      Until([&] { return Leading("a").machine().phase() == ShardMachine::Phase::kSealed; }));
  EXPECT_TRUE(IsMoved(Wait(Close("a", now)).status()));
}

TEST_F(OrderTest, ACloseWaitsForCommandsThatHaveATicket) {
  ASSERT_TRUE(Wait(BeginPut("a")).ok());
  for (int round = 0; round < 20; ++round) {
    const auto put = BeginPut("a");
    world_.RunFor(env::microseconds(200) * round);
    const Now now = *NowAt(kGateway, root_);
    ASSERT_TRUE(Wait(Close("a", now)).ok());
    const int64_t closed = Leading("a").group().store().revision();
    const int64_t revision = RevisionOf(put);
    EXPECT_TRUE(revision > now.revision || revision <= closed) << round;
  }
}

TEST_F(OrderTest, ALeaseEndsInAllShardsAtOneRevisionAndThenNothingIsWritten) {
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(7);
  grant.set_ttl(2);
  ASSERT_TRUE(Commit(Command(Kind::kLeaseGrant, grant)).ok());
  EXPECT_EQ(Wait(BeginPut("a", 8)).status().reason(), Reason::kLeaseNotFound);
  ASSERT_TRUE(Wait(BeginPut("a", 7)).ok());
  const int64_t last_put = RevisionOf(BeginPut("z", 7));
  const auto revision = [&](const char* key) { return Leading(key).group().store().revision(); };
  ASSERT_TRUE(Until([&] { return revision("a") > last_put && revision("z") > last_put; }));
  EXPECT_EQ(revision("a"), revision("z"));
  EXPECT_FALSE(Leading("a").group().lessor().Find(7));

  ASSERT_TRUE(Until([&] { return root().feeds().size() == 0; }));
  const auto entries = [&] {
    return processes_[LeaderOf(root_)]->Find(root_)->store().applied().index.value +
           Leading("a").group().store().applied().index.value;
  };
  const uint64_t before = entries();
  world_.RunFor(seconds(2));
  EXPECT_EQ(entries(), before);
}

TEST_F(OrderTest, ALeaseCostsOnlyTheShardsThatKnowIt) {
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(7);
  grant.set_ttl(2);
  ASSERT_TRUE(Commit(Command(Kind::kLeaseGrant, grant)).ok());
  ASSERT_TRUE(Wait(BeginPut("a", 7)).ok());
  const Result<Now> now = Await<Now>(kGateway, [&](env::Time by, const auto& done) {
    store().AskAboutLeases(std::vector<int64_t>{7}, by, done);
  });
  EXPECT_EQ(now->lease_shards, std::vector{GroupOf("a")});
  ASSERT_TRUE(Until([&] { return !Leading("a").group().lessor().Find(7); }));
  EXPECT_EQ(root().feeds().Newest(GroupOf("z")), now->ItemOf(GroupOf("z")));
}

TEST_F(OrderTest, OnlyRootWritesWithUncheckedLeases) {
  Lead(root_, 0);
  Lead(GroupOf("a"), 1);
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(7);
  grant.set_ttl(600);
  ASSERT_TRUE(Commit(Command(Kind::kLeaseGrant, grant)).ok());
  etcdserverpb::AuthRoleAddRequest role;
  role.set_name("ann");
  ASSERT_TRUE(Commit(Command(Kind::kRoleAdd, role)).ok());
  etcdserverpb::AuthRoleGrantPermissionRequest permission;
  permission.set_name("ann");
  permission.mutable_perm()->set_permtype(authpb::Permission::READWRITE);
  permission.mutable_perm()->set_key("a");
  ASSERT_TRUE(Commit(Command(Kind::kRoleGrantPermission, permission)).ok());
  for (const char* name : {"root", "ann"}) {
    etcdserverpb::AuthUserAddRequest user;
    user.set_name(name);
    ASSERT_TRUE(Commit(Command(Kind::kUserAdd, user)).ok());
    etcdserverpb::AuthUserGrantRoleRequest member;
    member.set_user(name);
    member.set_role(name);
    ASSERT_TRUE(Commit(Command(Kind::kUserGrantRole, member)).ok());
  }
  const auto unchecked = [&](std::string_view user, int64_t lease) {
    etcdserverpb::PutRequest put = PutOf("a", "v");
    put.set_lease(lease);
    std::string command;
    etcd::EncodeCommand({.user = user}, Kind::kPut, put.SerializeAsString(), &command);
    return Write("a", kLeasesUnchecked + command);
  };
  ASSERT_TRUE(Wait(BeginPut("a")).ok());
  EXPECT_TRUE(Wait(unchecked("ann", 7)).ok()) << "authentication is off";

  // The shard learns of the change only with the put's ticket.
  world_.network().Block(*hosts_[0], *hosts_[1]);
  std::string enable;
  command::Encode(Kind::kAuthEnable, std::string(auth::kSecretBytes, 's'), &enable);
  ASSERT_TRUE(Commit(enable).ok());
  const auto early = unchecked("ann", 7);
  world_.RunFor(milliseconds(10));
  ASSERT_FALSE(Leading("a").group().directory().enabled());
  world_.network().HealAll();
  EXPECT_EQ(Wait(early).status().reason(), Reason::kPermissionDenied);

  EXPECT_TRUE(Wait(unchecked("ann", 0)).ok());
  EXPECT_EQ(Wait(unchecked("ann", 7)).status().reason(), Reason::kPermissionDenied);
  EXPECT_TRUE(Wait(unchecked("root", 7)).ok());
}

TEST_F(OrderTest, TheOlderPartWaitsAndTheYoungerYields) {
  ASSERT_TRUE(Wait(Prepare(20, "a")).ok());
  EXPECT_EQ(RefusalOf(Wait(Prepare(30, "a")).status()), Refusal::kYield);
  const auto older = Prepare(10, "a"), given_up = Prepare(5, "a");
  ASSERT_TRUE(Wait(BeginPut("b")).ok());
  EXPECT_FALSE(older->has_value());
  ASSERT_TRUE(Wait(Release(5, "a")).ok());
  EXPECT_EQ(RefusalOf(Wait(given_up).status()), Refusal::kYield);
  ASSERT_TRUE(Wait(Release(20, "a")).ok());
  EXPECT_TRUE(Wait(older).ok());
  EXPECT_EQ(root().horizon(), 0);
}

TEST_F(OrderTest, NeitherNewPartsNorADeadGatewayHoldUpAWrite) {
  ASSERT_TRUE(Wait(Prepare(20, "a", /*writes=*/false)).ok());
  const auto put = BeginPut("a");
  ASSERT_TRUE(Wait(BeginPut("b")).ok());
  EXPECT_EQ(RefusalOf(Wait(Prepare(30, "a", false)).status()), Refusal::kYield);
  const auto older = Prepare(10, "a", false);
  EXPECT_FALSE(put->has_value());
  ASSERT_TRUE(Until(seconds(2), [&] { return put->has_value(); }));
  EXPECT_GT(DecodeVote(*Wait(older))->prepared, RevisionOf(put));
}

TEST_F(OrderTest, ALateCommitMakesTheRootPatientForAWhile) {
  const auto life_of_a_part = [&](uint64_t age) {
    EXPECT_TRUE(Wait(Prepare(age, "a")).ok());
    const env::Time prepared = world_.now();
    EXPECT_TRUE(Until([&] { return Leading("a").machine().parts() == 0; }));
    return world_.now() - prepared;
  };
  const env::Duration usual = life_of_a_part(1);
  const std::string late = CommitCommand({{1, 1, 1}, {}, 1, {}, {GroupOf("a")}});
  EXPECT_FALSE(Commit(late).ok());
  EXPECT_GT(life_of_a_part(2), usual + seconds(1));
  world_.RunFor(seconds(15));
  EXPECT_LT(life_of_a_part(3), milliseconds(1500));
}

TEST_F(OrderTest, ALoneTransactionCommitsOverSlowLinks) {
  Lead(root_, 0);
  Lead(GroupOf("a"), 1);
  world_.network().options().latency_min = milliseconds(200);
  world_.network().options().latency_max = milliseconds(201);
  ASSERT_TRUE(Wait(BeginPut("a")).ok());
  for (uint64_t age = 1; age <= 3; ++age) {
    const int64_t prepared = DecodeVote(*Wait(Prepare(age, "a")))->prepared;
    ASSERT_TRUE(NowAt(kGateway, root_).ok());  // as long as a slower shard may take
    EXPECT_TRUE(Commit(CommitCommand({{age, age, 1}, {true}, prepared, {}, {GroupOf("a")}})).ok());
  }
}

TEST_F(OrderTest, TheQuotaIsForAllShardsTogether) {
  ASSERT_TRUE(Await<placement::StoreRecord>(0, [&](env::Time by, const auto& done) {
                processes_[0]->admin().SetQuota("s", 390'000, by, done);
              }).ok());
  for (const char* key : {"a", "z"}) {
    for (int i = 0; i < 20; ++i)
      ASSERT_TRUE(Wait(Write(key, Command(Kind::kPut, PutOf(key, std::string(10'000, 'x'))))).ok());
    world_.RunFor(seconds(1));
  }
  ASSERT_TRUE(Until([&] { return Leading("a").group().alarms().IsRaised(alarm::Type::kNoSpace); }));
  EXPECT_EQ(Wait(BeginPut("a")).status().reason(), Reason::kNoSpace);
}

// Its timers are slow, so that minutes pass quickly.
class OrderOverMinutesTest : public OrderTest {
 protected:
  OrderOverMinutesTest() : OrderTest({.keep_revisions = 5}, seconds(5)) {}
  const mvcc::Store& shard() { return Leading("a").group().store(); }
};

TEST_F(OrderOverMinutesTest, HistoryAndRequestIdsEndNeitherTooEarlyNorNever) {
  const std::string id(etcd::kRequestIdBytes, 'i');
  std::string once;
  etcd::EncodeCommand({.request_id = id}, Kind::kPut, PutOf("a").SerializeAsString(), &once);
  const int64_t before_gap = RevisionOf(Write("a", once));
  Lead(root_, (LeaderOf(root_) + 1) % 3);
  ASSERT_TRUE(Wait(BeginPut("a")).ok());
  world_.RunFor(seconds(310));
  EXPECT_LT(shard().compacted_revision(), before_gap) << "a gap is no history";
  EXPECT_EQ(RevisionOf(Write("a", once)), before_gap);

  int64_t last = 0;
  for (int i = 0; i < 8; ++i) last = RevisionOf(BeginPut("a"));
  world_.RunFor(seconds(300));
  EXPECT_EQ(shard().compacted_revision(), last - 5);
  world_.RunFor(seconds(300));
  EXPECT_EQ(shard().compacted_revision(), last - 5) << "an idle store rests";
  EXPECT_EQ(Leading("a").machine().requests().size(), 0u);
}

}  // namespace cairn::sharding::order_test

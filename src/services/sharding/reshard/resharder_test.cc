// Four members. Pieces are tiny, so that each copy takes many of them.
#include "src/services/sharding/reshard/resharder.h"

#include <gmock/gmock.h>

#include <map>

#include "src/base/ordered_key.h"
#include "src/cluster/member/chained_gathering.h"
#include "src/env/sim/loops.h"
#include "src/services/etcd/state/guard.h"
#include "src/services/sharding/order/cluster_harness.h"
#include "src/services/sharding/reshard/history_reader.h"
#include "src/store/auth/rights.h"
#include "src/store/command/compaction.h"
#include "src/store/lease/record_filter.h"

namespace cairn::sharding::resharder_test {

using command::Kind;
using env::milliseconds;
using testing::ElementsAre;
using ReshardRequest = Resharder::ReshardRequest;

// The parameter is the number of group loops.
class ReshardTest : public ::testing::TestWithParam<size_t>, public ClusterHarness {
 protected:
  static constexpr size_t kGateway = 3;  // it never fails

  ReshardTest() : ClusterHarness(4), resharders_(4) {
    adjust_ = [this](member::MemberOptions& options, env::sim::Process& process) {
      options.loops = {&loops_.emplace_back(process), GetParam()};
    };
    make_above_ = [this](size_t i, env::sim::Process&) {
      auto made =
          std::make_shared<Resharders>(MakeResharders(*processes_[i], orders_[i], options_));
      resharders_[i] = made->at(LoopOf(i).lane()).get();
      return made;
    };
  }
  ~ReshardTest() override { End(); }

  void Create(const std::vector<std::string>& split_at = {}) {
    StartAll();
    root_ = CreateStore("s", split_at, Among({0, 1, 2}));
    ASSERT_TRUE(NowAt(kGateway, root_).ok());
  }
  ShardedStore& store() { return *OrderOf(kGateway).FindStore(root_); }
  RootMachine& root() { return OrderOf(LeaderOf(root_), root_).FindRoot(root_)->machine(); }
  member::GroupMember& CopyOf(GroupId group) { return *CopyAt(LeaderOf(group), group); }
  std::vector<std::string> Bounds() {
    std::vector<std::string> keys;
    for (const Shard& shard : root().list().shards) keys.push_back(shard.bounds.begin);
    return keys;
  }
  Result<std::string> Commit(const std::string& command) {
    return Await<std::string>(
        kGateway, [&](env::Time by, const auto& done) { store().Commit(command, by, done); });
  }

  // As a gateway does it. With an id, it can also repeat a write whose outcome is unknown.
  int64_t Write(const std::string& key, Kind kind, const google::protobuf::Message& request,
                int id = 0) {
    const std::string name = std::to_string(1'000'000'000'000'000 + (id != 0 ? id : ++last_id_));
    std::string command;
    etcd::EncodeCommand({.request_id = name}, kind, request.SerializeAsString(), &command);
    const env::Time began = world_.now();
    while (world_.now() < began + env::seconds(60)) {
      const auto reply = Await<std::string>(kGateway, [&](env::Time by, const auto& done) {
        store().Write(store().list()->Owner(key).group, command, by, done);
      });
      etcdserverpb::PutResponse answer;
      if (reply.ok() && answer.ParseFromString(*reply)) {
        longest_write_ = std::max(longest_write_, world_.now() - began);
        return answer.header().revision();
      }
      world_.RunFor(milliseconds(2));
      static_cast<void>(NowAt(kGateway, root_));
    }
    ADD_FAILURE() << "no shard takes " << key;
    return 0;
  }
  int64_t Put(const std::string& key, int64_t lease = 0, int id = 0) {
    etcdserverpb::PutRequest put = PutOf(key, "value of " + key);
    put.set_lease(lease);
    const int64_t revision = Write(key, Kind::kPut, put, id);
    history_[revision][key] = put.value();
    return revision;
  }
  void PutSome(int count) {
    for (; count > 0; --count) Put({static_cast<char>('a' + ++puts_ * 7 % 26)});
  }
  void Delete(const std::string& key, const std::string& end) {
    etcdserverpb::DeleteRangeRequest request;
    request.set_key(key);
    request.set_range_end(end);
    const int64_t revision = Write(key, Kind::kDeleteRange, request);
    for (const auto& [each, value] : ExpectedAt(revision)) {
      if (each >= key && each < end) history_[revision][each] = "";
    }
  }
  void Compact(int64_t revision) {
    ASSERT_TRUE(Commit(command::CompactionCommand(revision)).ok());
    history_[compacted_ = revision];
  }

  ReshardRequest::Answer Ask(const ReshardRequest& ask) {
    const auto answer = Await<ReshardRequest::Answer>(
        kGateway,
        [&](env::Time by, const auto& done) { resharders_[kGateway]->Ask(root_, ask, by, done); });
    return answer.ok() ? *answer : ReshardRequest::Answer();
  }
  void Fulfil(const ReshardRequest& ask) {
    for (int round = 0; !Ask(ask).done; ++round) {
      ASSERT_LT(round, 5000);
      PutSome(1);
    }
  }

  using Contents = std::map<std::string, std::string>;
  Contents ExpectedAt(int64_t revision) const {
    Contents contents;
    for (const auto& [at, changes] : history_) {
      for (const auto& [key, value] : at <= revision ? changes : Contents()) contents[key] = value;
    }
    std::erase_if(contents, [](const auto& each) { return each.second.empty(); });
    return contents;
  }
  // The stores together have the keys of the compacted revision, and all changes up to `last`.
  void ExpectHistoryIn(const std::vector<mvcc::Store*>& stores, int64_t last = INT64_MAX) {
    Contents base;
    std::map<int64_t, Contents> changes, expected;
    for (mvcc::Store* each : stores) {
      EXPECT_EQ(each->compacted_revision(), compacted_);
      const mvcc::RangeSpec all{sharding::Bounds().range(), std::max<int64_t>(compacted_, 1)};
      EXPECT_TRUE(each->Range(all, [&](auto& kv) { base[std::string(kv.key)] = kv.value; }).ok());
      EXPECT_TRUE(each->Changes({all.revision, 0}, last, SIZE_MAX,
                                [&](const mvcc::Change& c) {
                                  changes[c.revision.main][std::string(c.kv.key)] = c.kv.value;
                                })
                      .ok());
    }
    for (const auto& [at, some] : history_) {
      if (at >= compacted_ && at <= last && !some.empty()) expected[at] = some;
    }
    EXPECT_EQ(base, ExpectedAt(compacted_));
    EXPECT_EQ(changes, expected);
  }
  void ExpectHistory() {
    const Now now = *NowAt(kGateway, root_);
    for (const Shard& shard : now.list->shards) {
      EXPECT_TRUE(Await<LogIndex>(kGateway, [&](env::Time by, const auto& done) {
                    store().Close(shard.group, now.ItemOf(shard.group), by, done);
                  }).ok());
    }
    std::vector<mvcc::Store*> stores;
    for (const Shard& shard : now.list->shards) stores.push_back(&CopyOf(shard.group).store());
    ExpectHistoryIn(stores);
  }
  void ExpectNoUnusedGroups() {
    const size_t needed = 1 + root().list().shards.size();
    EXPECT_TRUE(Until([&] { return processes_[kGateway]->stores().all().size() == needed; }));
  }

  std::deque<env::sim::SimLoops> loops_;
  ReshardOptions options_{.piece_bytes = 60};
  std::vector<Resharder*> resharders_;  // of the first loops
  GroupId root_;
  std::map<int64_t, Contents> history_;  // an empty value is a deletion
  int64_t compacted_ = 0;
  int puts_ = 0, last_id_ = 100;
  env::Duration longest_write_{0};
};
INSTANTIATE_TEST_SUITE_P(, ReshardTest, testing::Values(1, 3));

TEST_P(ReshardTest, SplitsAndMergesKeepHistoryLeasesAndRequestIds) {
  Create();
  etcdserverpb::LeaseGrantRequest grant;
  grant.set_id(7);
  grant.set_ttl(600);
  ASSERT_TRUE(Commit(Command(Kind::kLeaseGrant, grant)).ok());
  Put("b-leased", 7);
  Put("x-leased", 7);
  const int64_t once = Put("once", 0, /*id=*/1);
  PutSome(30);
  Delete("c", "w");
  longest_write_ = {};

  Fulfil({.keys = {"h", "p"}});
  EXPECT_THAT(Bounds(), ElementsAre("", "h", "p"));
  ExpectHistory();
  Fulfil({.merge = true, .keys = {"h"}});
  Fulfil({.shard = root().list().shards.back().group.value});
  EXPECT_EQ(Bounds().size(), 3u);
  EXPECT_LT(longest_write_, milliseconds(300));
  EXPECT_EQ(Put("once", 0, /*id=*/1), once);

  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(7);
  ASSERT_TRUE(Commit(Command(Kind::kLeaseRevoke, revoke)).ok());
  history_[CopyOf(root_).store().revision()] = {{"b-leased", ""}, {"x-leased", ""}};
  ExpectHistory();
  ExpectNoUnusedGroups();
}

// Each of them has a write waiting at all times. Together they are much faster than the copy.
TEST_P(ReshardTest, ASplitCatchesUpWithManyWriters) {
  Create();
  PutSome(30);
  for (env::sim::Host* host : hosts_) host->disk().faults().sync_slowdown = 5;
  while (root().replacements().empty()) ASSERT_FALSE(Ask({.keys = {"m"}}).done);
  RootMachine& machine = root();
  const Replacement plan = machine.replacements().front();
  mvcc::Store& copy = CopyOf(plan.id()).store();
  ASSERT_TRUE(Until([&] { return copy.revision() > 1; }));

  const std::string put = Command(Kind::kPut, PutOf("a", "value"));
  int writers = 60;
  bool stopping = false;
  const std::function<void()> write = [&] {
    const env::Time by = LoopOf(kGateway).executor().Now() + env::seconds(5);
    store().Write(plan.from[0].group, put, by, [&](const auto& reply) {
      if (reply.ok() && !stopping) return write();
      EXPECT_TRUE(reply.ok() || RefusalOf(reply.status()) == Refusal::kMoved) << reply.status();
      --writers;
    });
  };
  On(kGateway, [&] {
    for (int i = 0; i < writers; ++i) write();
  });
  EXPECT_TRUE(Until(env::seconds(20), [&] { return machine.list().shards.size() == 2; }));
  stopping = true;
  EXPECT_TRUE(Until([&] { return writers == 0; }));
}

TEST_P(ReshardTest, ASuccessorGoesOnWhereverAMemberDies) {
  Create({"m"});
  PutSome(30);
  Delete("a", "k");
  Compact(history_.rbegin()->first);
  for (int round = 0; round < 6; ++round) {
    const ReshardRequest ask{.merge = round % 2 == 0, .keys = {"m"}};
    while (root().replacements().empty()) ASSERT_FALSE(Ask(ask).done);
    const Replacement plan = root().replacements().front();
    RootMachine& machine = root();
    const size_t victim = LeaderOf(round % 3 == 2 ? plan.from.back().group : root_);
    mvcc::Store& copy = CopyOf(plan.id()).store();
    ASSERT_TRUE(Until([&] {
      return round < 3 ? copy.revision() > 1 : machine.replacements().front().sealed != 0;
    }));
    if (victim != kGateway) Kill(victim, env::sim::CrashKind::kPower);
    PutSome(3);
    if (victim != kGateway) ClusterHarness::Run(victim);
    Fulfil(ask);
    ExpectHistory();
  }
  ExpectNoUnusedGroups();
}

TEST_P(ReshardTest, ACompactionThatOvertakesTheCopyEndsItOnlyIfItsSourceIsLost) {
  Create();
  Put("a-gone");
  PutSome(150);
  for (const bool lost : {false, true}) {
    const ReshardRequest ask{.merge = lost, .keys = {"m"}};
    while (root().replacements().empty()) ASSERT_FALSE(Ask(ask).done);
    const Replacement plan = root().replacements().front();
    mvcc::Store& copy = CopyOf(plan.id()).store();
    ASSERT_TRUE(Until([&] { return copy.revision() > 1; }));
    if (lost) Delete("a-", "a.");
    Compact(Put("a"));
    ExpectHistory();
    // Without a flush, a copy that opens again has the history until it repeats the compaction.
    for (size_t i = 0; i < 4 && lost; ++i) {
      member::GroupMember* const source = CopyAt(i, plan.from[0].group);
      if (source == nullptr) continue;
      mvcc::Store& old = source->store();
      ASSERT_TRUE(Until([&] { return old.compacted_revision() == compacted_; }));
      const LogIndex index = old.applied().index;
      On(i, source->id(), [&] { old.Flush(); });
      ASSERT_TRUE(Until([&] { return old.durable().index >= index; }));
    }
    for (size_t i = 0; i < 4 && lost; ++i)
      On(i, [&] { processes_[i]->Reopen(plan.from[0].group); });
    Fulfil(ask);
    EXPECT_EQ(Ask(ask).why, lost ? "a compaction has overtaken the copy" : "");
    ExpectHistory();
  }
}

TEST_P(ReshardTest, SealedShardsServeAgainIfANewOneIsLost) {
  Create();
  PutSome(60);
  while (root().replacements().empty()) ASSERT_FALSE(Ask({.keys = {"m"}}).done);
  const GroupId id = root().replacements().front().id();
  ASSERT_TRUE(Await<placement::StoreRecord>(0, [&](env::Time by, const auto& done) {
                processes_[0]->admin().Remove(id, by, done);
              }).ok());
  ASSERT_TRUE(Commit(StepCommand(id, Replacement::Step::kSealed)).ok());
  Compact(history_.rbegin()->first);
  PutSome(3);
  EXPECT_THAT(Bounds(), ElementsAre(""));
  EXPECT_TRUE(root().replacements().empty());
  ExpectHistory();
  ExpectNoUnusedGroups();
}

TEST_P(ReshardTest, ABackupHasOneRevisionOfAllShardsWhileTheyAreReplaced) {
  options_.bulk_bytes = 0;
  Create({"f", "m"});
  PutSome(30);
  Delete("n", "t");
  Compact(Put("z"));
  PutSome(20);
  const ReshardRequest ask{.merge = true, .keys = {"m"}};
  while (root().replacements().empty()) ASSERT_FALSE(Ask(ask).done);
  member::GroupMember& group = *CopyAt(0, root_);
  const int64_t acknowledged = Put("a");
  std::unique_ptr<member::Gathering> gathering;
  std::optional<Status> made;
  On(0, root_,
     [&] { gathering = group.gather()("/data/backup", 0, [&](const Status& s) { made = s; }); });
  Fulfil(ask);
  ASSERT_TRUE(Until([&] { return made.has_value(); }));
  On(0, root_, [&] {
    gathering.reset();
    ASSERT_TRUE(made->ok()) << made->ToString();
    const auto whole = mvcc::Store::Open(
        group.env().executor, *group.files_kind().open(group.env().files, "/data/backup"), {});
    EXPECT_GE((*whole)->revision(), acknowledged);
    ExpectHistoryIn({whole->get()}, (*whole)->revision());
  });
}

TEST_P(ReshardTest, ALinkHasOnlyTheChangedLeasesIfItsMemberKnowsTheLastOnes) {
  Create({"m"});
  const auto grant = [this](int64_t id) {
    etcdserverpb::LeaseGrantRequest request;
    request.set_id(id);
    request.set_ttl(600);
    EXPECT_TRUE(Commit(Command(Kind::kLeaseGrant, request)).ok());
  };
  const auto name = [](uint64_t id) { return OrderedKey(lease::kLeasePrefix, id); };
  int backups = 0;
  // The records about leases, and whether each has a value.
  using Records = std::map<std::string, bool>;
  const auto gather = [&](size_t at, int64_t since, uint64_t* hash) {
    member::GroupMember& group = *CopyAt(at, root_);
    const std::string folder = "/data/backup" + std::to_string(++backups);
    std::unique_ptr<member::Gathering> gathering;
    std::optional<Status> made;
    On(at, root_, [&] {
      gathering = group.gather()(folder, since, [&](const Status& s) { made = s; });
      dynamic_cast<member::ChainedGathering&>(*gathering).Chain(hash);
    });
    EXPECT_TRUE(Until([&] { return made.has_value(); }));
    Records records;
    On(at, root_, [&] {
      gathering.reset();
      ASSERT_TRUE(made && made->ok());
      const auto files = group.files_kind().open(group.env().files, folder);
      const auto cursor = (*files)->NewCursor(mvcc::Family::kSystem);
      for (cursor->Seek("rlease"); cursor->Valid() && cursor->key().starts_with("rlease");
           cursor->Next())
        records[std::string(cursor->key().substr(1))] = !cursor->value().empty();
    });
    return records;
  };
  const std::string only_changes(lease::kLeasePrefix), held = lease::HeldKeyRecord(1, "a");

  for (const int64_t id : {1, 2, 3}) grant(id);
  const int64_t since = Put("a", 1);
  uint64_t base = 0;
  EXPECT_EQ(gather(0, 0, &base),
            (Records{{name(1), true}, {name(2), true}, {name(3), true}, {held, false}}));
  uint64_t next = base;
  EXPECT_EQ(gather(1, since, &next), (Records{{only_changes, false}}));
  EXPECT_EQ(next, base);

  grant(4);
  etcdserverpb::LeaseRevokeRequest revoke;
  revoke.set_id(2);
  ASSERT_TRUE(Commit(Command(Kind::kLeaseRevoke, revoke)).ok());
  for (int attempt = 0; attempt < 2; ++attempt) {  // the first backup fails later
    next = base;
    EXPECT_EQ(gather(0, since, &next),
              (Records{{only_changes, false}, {name(2), false}, {name(4), true}}));
  }
  Records all{{name(1), true}, {name(3), true}, {name(4), true}};
  EXPECT_EQ(gather(2, since, &base), all);
  EXPECT_EQ(base, next);
  all[held] = false;
  EXPECT_EQ(gather(0, 0, &next), all) << "a new base";
}

TEST_P(ReshardTest, AShardKeepsItsHistoryWhileItsReaderWaitsForOthers) {
  using reshard::HistoryReader;
  options_.reader_silence = milliseconds(200);
  Create();
  PutSome(30);
  const Now now = *NowAt(kGateway, root_);
  const Position shard{now.list->shards.front().group, now.items.front()};
  std::optional<HistoryReader> history_reader;
  On(kGateway, [&] {
    history_reader.emplace(LoopOf(kGateway).executor(), OrderOf(kGateway).calls(),
                           HistoryReader::Options{now.compacted, 1, options_.piece_bytes,
                                                  env::seconds(5), options_.reader_silence});
    history_reader->Aim(now.revision, {&shard, 1}, /*near=*/false);
  });
  const auto next = [&] {
    return Await<HistoryReader::Piece>(
               kGateway, [&](env::Time, const auto& done) { history_reader->Next(done); })
        .status();
  };
  ASSERT_TRUE(next().ok());
  Compact(Put("a"));
  world_.RunFor(3 * options_.reader_silence);
  while (!history_reader->reached()) ASSERT_EQ(next().message(), "");
}

TEST_P(ReshardTest, CopiesAndBackupsStopBeforeADiskIsFull) {
  options_ = {.piece_bytes = 60, .spare_bytes = UINT64_MAX, .spare_share = 1, .poll_every = 1};
  Create();
  PutSome(150);
  for (env::sim::Host* host : hosts_) host->disk().faults().sync_slowdown = 50;
  while (root().replacements().empty()) ASSERT_FALSE(Ask({.keys = {"m"}}).done);
  RootMachine& machine = root();
  ASSERT_TRUE(Until([&] { return machine.replacements().empty(); }));
  EXPECT_THAT(Bounds(), ElementsAre(""));
  EXPECT_THAT(Ask({}).why, testing::HasSubstr("make room"));

  std::unique_ptr<member::Gathering> gathering;
  std::optional<Status> made;
  On(0, root_, [&] {
    gathering = CopyAt(0, root_)->gather()("/data/backup", 0, [&](const Status& s) { made = s; });
  });
  EXPECT_TRUE(Until([&] { return made.has_value(); }));
  On(0, root_, [&] { gathering.reset(); });
  EXPECT_EQ(made.value_or(OkStatus()).code(), StatusCode::kResourceExhausted);
}

TEST_P(ReshardTest, ReadsAtAFollowerSplitAShard) {
  options_ = {.split_load = 0.01, .poll_every = 1};
  Create();
  const GroupId group = root().list().shards.front().group;
  for (int round = 0; root().list().shards.size() < 2; ++round) {
    ASSERT_LT(round, 200);
    const size_t leader = LeaderOf(group);
    for (size_t i = 0; i < orders_.size(); ++i) {
      ShardCopy* const copy = i == leader ? nullptr : OrderOf(i, group).FindShard(group);
      for (int n = 0; copy != nullptr && n < 20; ++n) copy->reads().Note(n % 2 == 0 ? "a" : "z", 0);
    }
    world_.RunFor(env::milliseconds(50));
  }
  EXPECT_NE(root().list().Owner("a"), root().list().Owner("z"));
}

TEST_P(ReshardTest, AHotShardIsSplitAndQuietOnesAreMerged) {
  options_ = {.split_load = 0.01, .merge_load = 0.002, .poll_every = 1, .merge_after = 3};
  options_.busy_seconds = [this] {
    return std::chrono::duration<double>(world_.now().since_start).count();
  };
  Create();
  while (root().list().shards.size() < 2) {
    ASSERT_LT(puts_, 3000);
    PutSome(10);
  }
  RootMachine& machine = root();
  EXPECT_TRUE(Until([&] { return machine.list().shards.size() == 1; }));
  ExpectHistory();
}

// By default, `cairn store create` waits only 5 s for the first shard, whatever the election
// timeout is.
class FirstShardTest : public ReshardTest {
 protected:
  FirstShardTest() {
    adjust_ = [loops = adjust_](member::MemberOptions& options, env::sim::Process& process) {
      loops(options, process);
      options.replica.heartbeat_interval = env::seconds(2);
      options.replica.election_timeout = env::seconds(20);
    };
    StartAll();
  }
  // The time counts from when the root has a leader.
  bool ComesSoon() {
    const RootMachine& machine = root();
    return Until(env::seconds(2), [&] { return !machine.list().shards.empty(); });
  }
  void CloseCluster() {
    etcdserverpb::AuthUserAddRequest add;
    add.set_name("root");
    add.mutable_options()->set_no_password(true);
    ASSERT_TRUE(ProposeAndWait(0, Kind::kUserAdd, add).ok());
    etcdserverpb::AuthUserGrantRoleRequest grant;
    grant.set_user("root");
    grant.set_role("root");
    ASSERT_TRUE(ProposeAndWait(0, Kind::kUserGrantRole, grant).ok());
    std::string close;
    command::Encode(Kind::kSetClosed, auth::kClosedMessage, &close);
    const auto closed = Await<std::string>(0, [&](env::Time by, const auto& done) {
      members_[0]->replica().Propose(close, by, done);
    });
    ASSERT_TRUE(closed.ok()) << closed.status();
  }
};
INSTANTIATE_TEST_SUITE_P(, FirstShardTest, testing::Values(1));

// A restore leaves a root without an origin, and one shard that the root does not list yet.
TEST_P(FirstShardTest, ComesSoonAfterARestore) {
  const member::NewStore without_origin{
      .name = "s", .kind = std::string(placement::kShardedKind), .shards = 1};
  root_ = Await<placement::StoreRecord>(0, [&](env::Time by, const auto& done) {
            processes_[0]->admin().Create(without_origin, by, done);
          })->group;
  EXPECT_TRUE(ComesSoon());
}

TEST_P(FirstShardTest, ComesSoonAfterTheUsersOfAClosedCluster) {
  CloseCluster();
  root_ = CreateStore("s", {});
  ASSERT_FALSE(ComesSoon());
  const std::string users = members_[0]->directory().CopyFor(CopyOf(root_).cluster_id().value, {},
                                                             std::string(auth::kSecretBytes, 's'));
  std::string copy;
  command::Encode(Kind::kClusterUsers, users, &copy);
  const size_t leader = LeaderOf(root_);
  const auto copied = Await<std::string>(leader, [&](env::Time by, const auto& done) {
    OrderOf(leader).FindRoot(root_)->sequencer().Propose(copy, by, done);
  });
  ASSERT_TRUE(copied.ok()) << copied.status();
  EXPECT_TRUE(ComesSoon());
}

}  // namespace cairn::sharding::resharder_test

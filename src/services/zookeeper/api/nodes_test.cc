// What requests do to the tree, as clients see it.
#include "src/services/zookeeper/api/ensemble_harness.h"

namespace cairn::zookeeper::harness::nodes_test {
namespace {

using enum Error;
using Nodes = EnsembleTest;

std::string Failed(const std::vector<Error>& errors) {
  std::string results;
  JuteWriter w(&results);
  for (const Error error : errors) WriteErrorResult(w, error);
  return results + Jute(kMultiEnd);
}

TEST_F(Nodes, EachWriteOfABatchHasItsOwnZxid) {
  RawClient& c = Begin();
  const int64_t z = c.Ask(Exists("/")).zxid;
  c.Do({Create("/a", "1"),
        Set("/a", "22"),
        Create("/a/x"),
        Create("/a/y"),
        Delete("/a/x"),
        {Op::kSetAcl, Jute("/a", Open(), 0)}});
  const Stat stat = c.StatOf("/a");
  EXPECT_EQ(stat, (Stat{z + 1, z + 2, stat.ctime, stat.mtime, 1, 3, 1, 0, 2, 1, z + 5}));
  EXPECT_EQ(c.Ask(Get("/a")).text(), "22");
  EXPECT_EQ(c.Ask(Create("/a/", "", CreateMode::kPersistentSequential)).text(), "/a/0000000002");
  c.Do({Create("/a-b"), Create("/a/y/z"), {Op::kSetData, Jute("/a", -1, kAnyVersion)}});
  EXPECT_EQ(c.Ask(Get("/a")).body, Jute(-1, c.StatOf("/a")));  // null stays null
  EXPECT_EQ(c.Ask(Children("/a")).body, Jute(Strings{"0000000002", "y"}));
  EXPECT_EQ(c.Ask({Op::kGetAllChildrenNumber, Jute("/a")}).body, Jute(3));
  EXPECT_EQ(c.Ask({Op::kGetAllChildrenNumber, Jute("/")}).body, Jute(8));
  EXPECT_EQ(FactsOf(0).nodes, 9u);
}

TEST_F(Nodes, ABatchWritesTheCountersOfAParentOnce) {
  RawClient& c = Begin();
  c.Do({Create("/a"), Create("/a/0")});
  world_.RunFor(env::seconds(1));
  const int64_t z = FactsOf(0).zxid;
  const uint64_t puts = group(0).applier().stats().operations.puts;
  const Call refused = Multi({Create("/a/3"), Create("/a")});
  c.Do({Create("/a/1"), Create("/a/2"), refused});
  EXPECT_EQ(group(0).applier().stats().operations.puts - puts, 3u);
  EXPECT_EQ(FactsOf(0).zxid, z + 2);

  const Call only_counters = Multi({Create("/a/t"), Delete("/a/t")});
  c.Do({Delete("/a/0"), only_counters, only_counters});
  EXPECT_EQ(FactsOf(0).zxid, z + 5);
  EXPECT_EQ(c.StatOf("/a").cversion, 8);
  c.Do({Delete("/a/1"), Delete("/a/2"), Delete("/a"), Create("/a"), Create("/a/0")});
  EXPECT_EQ(c.StatOf("/a").cversion, 1);
}

TEST_F(Nodes, ABatchThatRewritesMuchTakesSeveralEntries) {
  RawClient& c = Begin();
  c.Do({Create("/a", std::string(500'000, 'x'))});
  const int64_t before = store(0).revision();
  std::vector<Call> calls(19, {Op::kSetAcl, Jute("/a", Open(), kAnyVersion)});
  calls.back() = {Op::kCloseSession};
  c.Send(calls);
  ASSERT_TRUE(Until([&] { return store(0).revision() > before; }));
  EXPECT_LT(store(0).revision() - before, std::ssize(calls));
  for (size_t i = 0; i < calls.size(); ++i) EXPECT_EQ(c.Next().error, kOk);
  EXPECT_EQ(Connect(1).StatOf("/a").aversion, 18);
}

TEST_F(Nodes, RefusalsChangeNothing) {
  RawClient& c = Begin();
  c.Do({Create("/a"), Create("/a/e", "", CreateMode::kEphemeral), Create("/\u00e4\u4e16")});
  const int64_t zxid = FactsOf(0).zxid;
  const std::pair<Call, Error> cases[] = {
      {Create("/"), kNodeExists},
      {Create("/a//b"), kNoNode},
      {Create("/a/"), kBadArguments},
      {Create("/a/.."), kBadArguments},
      {Create("a"), kBadArguments},
      {Create("/\xc2\x85"), kBadArguments},
      {Create("/\U0001f600"), kBadArguments},
      {Create("/\xc3"), kBadArguments},
      {Create("/a/e/x"), kNoChildrenForEphemerals},
      {Create("/b", "", CreateMode::kTtl), kBadArguments},
      {Create("/b", "", CreateMode{7}), kBadArguments},
      {Create("/b", "", {}, {}), kInvalidAcl},
      {Create("/b", "", {}, {{kMayAll, "auth", ""}}), kInvalidAcl},
      {Create("/b", "", {}, {{kMayAll, "ip", "10.0.0.0/33"}}), kInvalidAcl},
      {Delete("/a"), kNotEmpty},
      {Delete("/zookeeper/quota"), kBadArguments},
      {Set("/a", "", 1), kBadVersion},
      {Set("/zookeeper/config", ""), kNoAuth},
      {Get(std::string("/a\0e", 4)), kNoNode},
      {{Op::kCreate, Jute("/b")}, kMarshalling},
      {{Op::kGetData, Jute(99)}, kMarshalling},
      {Multi({Create("/b"), Get("/a")}), kMarshalling},
      {{Op::kReconfig, Jute("", "1", "", int64_t{-1})}, kReconfigDisabled},
      {{Op::kCheck, Jute("/a", 0)}, kUnimplemented},
      {Get("/a"), kConnectionLoss},
  };
  for (const auto& [call, error] : cases) EXPECT_EQ(c.Try(call), error) << call.body;
  EXPECT_EQ(FactsOf(0).zxid, zxid);
}

TEST_F(Nodes, AMultiIsAllOrNothing) {
  RawClient& c = Begin();
  c.Do({Create("/a", "old"), Create("/a/x"), Children("/", true)});
  EXPECT_EQ(c.Ask(Multi({Create("/b"), Delete("/a"), Set("/b", "")})).body,
            Failed({kOk, kNotEmpty, kRuntimeInconsistency}));
  EXPECT_EQ(c.Try(Exists("/b")), kNoNode);
  EXPECT_EQ(c.TakeEvents(), Strings());

  const int64_t z = c.Ask(Multi({Delete("/a/x"), Delete("/a"), Create("/t"), Create("/t/u"),
                                 Create("/a", "", CreateMode::kEphemeral), Set("/a", "new", 0),
                                 Delete("/t/u"), Delete("/t")}))
                        .zxid;
  const Stat stat = c.StatOf("/a");
  EXPECT_EQ(stat, (Stat{z, z, stat.ctime, stat.mtime, 1, 0, 0, c.session, 3, 0, z}));
  EXPECT_EQ(c.Ask(Multi({Get("/a"), Children("/"), Get("/t")}, Op::kMultiRead)).body,
            Jute(MultiHeader{Op::kGetData}, "new", stat, MultiHeader{Op::kGetChildren},
                 Strings{"a", "zookeeper"}) +
                Failed({kNoNode}));
}

TEST_F(Nodes, PermissionsGuardReadsWritesAndEvents) {
  settings_.options.super_digest = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";
  RawClient &owner = Begin(), &other = Connect(1);
  other.Do({{Op::kAddWatch, Jute("/", 1)}, Digest("ann:wrong")});
  owner.Do({Digest("ann:right"),
            Create("/near", "", {}, {{kMayAll, "auth", ""}, {kMayRead, "ip", "10.1.0.0/16"}}),
            Create("/far", "", {}, {{kMayAll, "auth", ""}, {kMayRead, "ip", "10.1.2.4"}}),
            Create("/near/x"), Get("/far")});
  for (const Call& call :
       {Get("/far"), Exists("/far"), Children("/far"), Set("/near", ""), Create("/near/y"),
        Delete("/near/x"), Call{Op::kSetAcl, Jute("/near", Open(), kAnyVersion)}}) {
    EXPECT_EQ(other.Try(call), kNoAuth) << call.body;
  }
  EXPECT_EQ(other.TakeEvents(), (Strings{"created /near", "created /near/x"}));
  EXPECT_EQ(other.Ask({Op::kGetAcl, Jute("/near")}).body,
            Jute(Acl{{kMayAll, "digest", "ann:x"}, {kMayRead, "ip", "10.1.0.0/16"}},
                 other.StatOf("/near")));
  EXPECT_EQ(other.Ask({Op::kWhoAmI}).body, Jute(2, "ip", "10.1.2.3", "digest", "ann"));
  other.Do({Digest("super:test"), Set("/far", "")});
  EXPECT_EQ(other.Try({Op::kAuth, Jute(0, "x509", "")}), kAuthFailed);
}

TEST_F(Nodes, ContainersAndTtlNodesGoButNotEarly) {
  settings_.options.sweep_interval = env::milliseconds(100);
  hosts_[1]->SetWallClockOffset(env::seconds(600));
  RawClient& c = Begin();
  c.Do({Create("/used", "", CreateMode::kContainer),
        Create("/used/x"),
        Create("/unused", "", CreateMode::kContainer),
        {Op::kCreateTtl, Create("/ttl", "", CreateMode::kTtl).body + Jute(int64_t{1000})}});
  for (int i = 0; i < 3; ++i) {
    world_.RunFor(env::milliseconds(900));
    c.Do({Set("/ttl", "")});
  }
  c.Do({Exists("/used", true), Exists("/ttl", true), Delete("/used/x")});
  world_.RunFor(env::milliseconds(1500));
  EXPECT_EQ(c.Ask(Children("/")).body, Jute(Strings{"unused", "zookeeper"}));
  EXPECT_EQ(c.TakeEvents(), (Strings{"deleted /used", "deleted /ttl"}));
}

TEST_F(Nodes, TheirAgeCountsByTheTimeOfAMajority) {
  settings_.options.sweep_interval = env::milliseconds(100);
  hosts_[0]->SetWallClockOffset(-env::seconds(86'400));
  RawClient& c = Begin();
  world_.RunFor(env::seconds(1));
  c.Do({{Op::kCreateTtl, Create("/ttl", "", CreateMode::kTtl).body + Jute(int64_t{3000})}});
  EXPECT_GT(c.StatOf("/ttl").mtime, hosts_[1]->process()->UnixNanos() / 1'000'000 - 1000);
  // Now only one clock says that its time is over.
  hosts_[1]->SetWallClockOffset(-env::seconds(86'400));
  world_.RunFor(env::seconds(5));
  c.Do({Exists("/ttl")});
}

TEST_F(Nodes, ADueNodeGoesWithTheNextSweep) {
  settings_.options.sweep_interval = env::milliseconds(1500);
  settings_.options.unused_container_age = env::seconds(2);
  RawClient& c = Begin();
  for (int i = 0; i < 8; ++i) {
    c.Do({{Op::kCreateTtl, Create("/ttl", "", CreateMode::kTtl).body + Jute(int64_t{1})},
          Create("/used", "", CreateMode::kContainer),
          Create("/used/x"),
          Delete("/used/x")});
    world_.RunFor(env::milliseconds(1700));
    ASSERT_EQ(c.Ask(Children("/")).body, Jute(Strings{"zookeeper"})) << i;
  }
  c.Do({Create("/unused", "", CreateMode::kContainer)});
  world_.RunFor(env::milliseconds(1900));
  EXPECT_EQ(c.Try(Exists("/unused")), kOk);
  world_.RunFor(env::milliseconds(1800));
  EXPECT_EQ(c.Try(Exists("/unused")), kNoNode);
}

TEST_F(Nodes, QuotasCountWhatWasThereAndRefuseBeyondHardLimits) {
  settings_.options.enforce_quota = true;
  RawClient& c = Begin();
  const std::string quota = "/zookeeper/quota/a", stats = quota + "/zookeeper_stats";
  c.Do({Create("/a", "12"), Create("/a/b", "345"), Create("/a/b/c"), Create("/ab", "other")});
  c.Do({Create("/a/d", "6"), Create(quota),
        Create(quota + "/zookeeper_limits", "count=1,bytes=-1=;byteHardLimit=10;countHardLimit=5"),
        Create(stats, "count=0,bytes=0"), Create("/a/e", "7")});
  EXPECT_EQ(c.Ask(Get(stats)).text(), "count=5,bytes=7");
  EXPECT_EQ(c.Try(Create("/a/f")), kQuotaExceeded);
  EXPECT_EQ(c.Try(Set("/a/b/c", "1234")), kQuotaExceeded);
  c.Do({Set("/a/b/c", "123"), Delete("/a/d")});
  EXPECT_EQ(c.Ask(Get(stats)).text(), "count=4,bytes=9");
  EXPECT_EQ(c.StatOf(stats).version, 0);
}

TEST_F(Nodes, AFullStoreTakesWritesAgainAfterDeletions) {
  settings_.quota_bytes = 200 << 10;
  settings_.options.max_session_timeout = env::seconds(600);
  Begin();
  RawClient& c = Connect(0, 600'000);
  c.Do({Create("/large", std::string(300 << 10, 'x'))});
  world_.RunFor(env::seconds(1));
  EXPECT_EQ(c.Try(Create("/a")), kSystemError);
  c.Do({Delete("/large")});
  EXPECT_TRUE(
      Until(env::seconds(300), [&] { return !group(0).alarms().IsRaised(alarm::Type::kNoSpace); }));
  c.Do({Create("/a")});
}

TEST_F(Nodes, FullDisksOfOtherMembersRefuseOnlyWhatAddsData) {
  RawClient& c = Begin();
  c.Do({Create("/a"), Create("/b"), Create("/c")});
  for (const size_t i : {1, 2}) {
    env::sim::Disk& disk = hosts_[i]->disk();
    disk.faults().capacity_bytes = disk.used_bytes() / 20 * 21;
  }
  ASSERT_TRUE(Until([&] { return group(0).replica().DisksAreFull(); }));
  EXPECT_EQ(c.Try(Create("/d")), kSystemError);
  EXPECT_EQ(c.Try(Set("/a", "x")), kSystemError);
  EXPECT_EQ(c.Try(Multi({Delete("/a"), Create("/d")})), kSystemError);
  c.Do({Delete("/a"), Multi({Delete("/b")}), Get("/c")});
  EXPECT_EQ(c.Try(Get("/b")), kNoNode);
  for (const size_t i : {1, 2}) hosts_[i]->disk().faults() = {};
  ASSERT_TRUE(Until([&] { return !group(0).replica().DisksAreFull(); }));
  c.Do({Create("/d")});
}

TEST_F(Nodes, AnImportKeepsStatsAndShutsOthersOut) {
  RawClient &importer = Begin(), &other = Connect(1);
  const int64_t zxid = int64_t{7} << 32;
  const Stat parent{11, 12, 13, 14, 5, -3, 2, 0, 1, 1, 19},
      child{19, 19, 1, 1, 0, 0, 0, 0, 0, 0, 19};
  const Call first{Op::kImportNode, Jute("/q", "x", Open(), parent)};
  EXPECT_EQ(importer.Try(first), kNotReadOnly);
  importer.Do(
      {{Op::kImportBegin, Jute(zxid - 9)},
       first,
       {Op::kImportNode, Jute("/q/c", "", Acl{{kMayAll, "custom", "id"}, Open()[0]}, child)}});
  EXPECT_EQ(importer.StatOf("/q"), parent);
  EXPECT_EQ(importer.StatOf("/q/c"), child);
  EXPECT_EQ(other.Try(Create("/b")), kNotReadOnly);
  EXPECT_EQ(other.Try({Op::kImportEnd, Jute(zxid)}), kNotReadOnly);
  importer.Do({{Op::kImportEnd, Jute(zxid)}, {Op::kImportEnd, Jute(2 * zxid)}});
  EXPECT_LT(FactsOf(0).zxid, 2 * zxid);
  EXPECT_EQ(other.Try({Op::kImportBegin, Jute(zxid)}), kNotEmpty);
  const Call next = Create("/q/", "", CreateMode::kPersistentSequential);
  EXPECT_EQ(other.Ask(next).text(), "/q/2147483647");
  EXPECT_EQ(other.Ask(next).text(), "/q/-2147483648");
  EXPECT_GT(other.StatOf("/q").pzxid, zxid);
}

TEST_F(Nodes, TakingAnImportOverGivesNoPermissions) {
  RawClient &owner = Begin(), &other = Connect(1);
  const Call begin{Op::kImportBegin, Jute(int64_t{1})};
  const auto node = [](const char* path) {
    const Acl acl{{kMayAll, "digest", "super:D/InIHSb7yEEbrWz8b9l71RjZJU="}};  // a plain user here
    return Call{Op::kImportNode, Jute(path, "secret", acl, Stat())};
  };
  owner.Do({Digest("super:test"), begin, node("/a"), node("/a/b"), node("/a")});
  other.Do({begin});
  for (const Call& call : {Get("/a"), Children("/a"), Set("/a", ""), Delete("/a/b"), node("/a"),
                           node("/a/c"), node("/zookeeper/config")}) {
    EXPECT_EQ(other.Try(call), kNoAuth) << call.body;
  }
  EXPECT_EQ(owner.Try(node("/a")), kNotReadOnly);
}

// Otherwise a rolling upgrade would leave Curator with the address of the last member alone.
TEST_F(Nodes, MembersNameTheirAddressesIfAnotherDoes) {
  settings_.options.address_like_others = true;
  RawClient& c = Begin();
  const auto count = [&](char sign) {
    return std::ranges::count(c.Ask(Get("/zookeeper/config")).text(), sign);
  };
  EXPECT_EQ(count('\n'), 3);
  EXPECT_EQ(count(';'), 0);
  hosts_[0]->process()->Post([this] {
    const ServerCommand earlier{first_[0].id, 1, 0, "m0:2380:0:participant;m0:2181"};
    group(0).replica().Propose(Encode(earlier), hosts_[0]->process()->Now() + env::seconds(5),
                               [](const Result<std::string>&) {});
  });
  world_.RunFor(env::seconds(5));
  EXPECT_EQ(count(';'), 3);
}

TEST_F(Nodes, ReconfigChangesTheMembers) {
  settings_.options.reconfig = true;
  settings_.options.super_digest = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";
  RawClient& c = Begin();
  const auto reconfig = [](const char* joining, const char* leaving, int64_t version = -1) {
    return Call{Op::kReconfig, Jute(joining, leaving, "", version)};
  };
  const Call join = reconfig("server.9=m9:2380:3888:observer;2181", "");
  EXPECT_TRUE(c.Ask(Get("/zookeeper/config", true))
                  .text()
                  .starts_with("server.1=m0:2380:0:participant;m0:2181\nserver.2="));
  EXPECT_EQ(c.Try(join), kNoAuth);
  c.Do({Digest("super:test")});
  EXPECT_EQ(c.Try(reconfig("", "1", 999)), kBadVersion);
  EXPECT_EQ(c.Try(reconfig("server.9=m0:2380:1", "")), kBadArguments);
  EXPECT_NE(c.Ask(join).text().find("\nserver.9=m9:2380:3888:observer;0.0.0.0:2181\nversion="),
            std::string::npos);
  EXPECT_EQ(c.TakeEvents(), Strings{"data /zookeeper/config"});
  EXPECT_EQ(members_[0]->cluster().Members().size(), 4u);
  EXPECT_EQ(c.Ask(reconfig("", "9")).text().find("server.9"), std::string::npos);
  EXPECT_EQ(members_[0]->cluster().Members().size(), 3u);
}

}  // namespace
}  // namespace cairn::zookeeper::harness::nodes_test

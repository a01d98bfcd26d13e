#include "src/services/zookeeper/api/ensemble_harness.h"

namespace cairn::zookeeper::harness::session_test {
namespace {

using enum Error;
using Clients = EnsembleTest;

TEST_F(Clients, TheHandshakeChecksTimeoutPasswordAndZxid) {
  RawClient& c = Begin();
  EXPECT_EQ(Connect(1, 1).timeout_ms, 4000);
  EXPECT_EQ(Connect(1, 1'000'000).timeout_ms, 40'000);
  RawClient& thief = Dial(1);
  EXPECT_TRUE(thief.Handshake({.session = c.session, .password = "0123456789abcdef"}));
  EXPECT_EQ(thief.timeout_ms, 0);
  EXPECT_FALSE(Dial(1).Handshake({.last_zxid = 1000}));
  c.Do({{Op::kCloseSession}});
  EXPECT_EQ(Resume(2, c).timeout_ms, 0);
}

TEST_F(Clients, AnExpiryDeletesAllEphemeralsWithOneZxid) {
  RawClient &stays = Begin(), &goes = Connect(1, 4000);
  constexpr int kNodes = 1100;  // more than a slice
  goes.Do({Create("/a"),
           Multi(std::vector(kNodes, Create("/a/", "", CreateMode::kEphemeralSequential)))});
  EXPECT_EQ(JuteReader(goes.Ask(Children("/a")).body).Int(), kNodes);
  const env::Time last = world_.now();
  const Reply listed = goes.Ask({Op::kGetEphemerals, Jute("/a/0000001")});
  EXPECT_EQ(JuteReader(listed.body).Int(), 100);
  ASSERT_TRUE(Until([&] { return FactsOf(2).ephemerals < kNodes; }));
  EXPECT_GT(world_.now() - last, env::seconds(4));
  EXPECT_LT(world_.now() - last, env::milliseconds(6100));
  const Stat stat = stays.StatOf("/a");
  EXPECT_EQ(stat.num_children, 0);
  EXPECT_EQ(stat.cversion, 2 * kNodes);
  EXPECT_EQ(stat.pzxid, listed.zxid + 1);
}

TEST_F(Clients, AMemberThatIsCutOffFallsSilentBeforeALockGoes) {
  Begin();
  for (const bool at_leader : {false, true}) {
    const size_t cut = at_leader ? Leader() : Follower(), other = (cut + 1) % kMembers;
    RawClient& holder = Connect(cut, 6000);
    holder.Do({Create("/lock", "", CreateMode::kEphemeral)});
    const auto ping_while_locked = [&](int times) {
      const auto gone = [&] { return FactsOf(other).ephemerals == 0; };
      world_.RunFor(env::milliseconds(200));
      for (; times > 0 && !Until(env::milliseconds(250), gone); --times) holder.Send({{Op::kPing}});
      return !gone();
    };
    ASSERT_TRUE(ping_while_locked(40));
    const uint64_t failed = FactsOf(cut).traffic.failed;
    Cut(cut);
    ASSERT_FALSE(ping_while_locked(60));
    EXPECT_EQ(FactsOf(cut).traffic.failed, failed + 1);
    EXPECT_GT(world_.now() - holder.heard, env::seconds(4));
    EXPECT_TRUE(holder.closed);
    world_.network().HealAll();
    world_.RunFor(env::seconds(5));
  }
}

TEST_F(Clients, TheirOwnFaultsAreNoFailuresOfTheMember) {
  Begin();
  RawClient& c = Connect(0, 6000);
  const uint64_t failed = FactsOf(0).traffic.failed;
  EXPECT_EQ(c.Try(Get("/none")), kNoNode);
  world_.RunFor(env::seconds(10));
  EXPECT_TRUE(c.closed) << "it was silent";
  EXPECT_EQ(FactsOf(0).traffic.failed, failed);
}

TEST_F(Clients, AnOldConnectionCannotWriteLate) {
  Begin();
  const size_t slow = Follower();
  RawClient& old = Connect(slow);
  old.Do({Create("/a")});
  Cut(slow, /*sends=*/false, /*hears=*/true);
  RawClient& moved = Resume(Leader(), old);
  moved.Do({Set("/a", "new")});
  const LogIndex before = store(Leader()).applied().index;
  old.Send({Set("/a", "late")});
  ASSERT_TRUE(Until([&] { return store(Leader()).applied().index > before; }));
  EXPECT_EQ(moved.Ask(Get("/a")).text(), "new");
  world_.network().HealAll();
  EXPECT_EQ(old.Next().error, kConnectionLoss);
}

class LaggingReads : public EnsembleTest {
 protected:
  // Sends the calls to a member that lacks a write. Returns the data in the last reply.
  std::string Read(const std::vector<Call>& calls) {
    Begin();
    RawClient &reader = Connect(Follower()), &writer = Connect(Leader());
    reader.Do({Create("/a", "old")});
    Cut(Follower());
    writer.Do({Set("/a", "new")});
    reader.Send(calls);
    world_.RunFor(env::milliseconds(100));
    world_.network().HealAll();
    for (size_t i = 1; i < calls.size(); ++i) reader.Next();
    return reader.Next().text();
  }
};

TEST_F(LaggingReads, AreLinearizable) { EXPECT_EQ(Read({Get("/a")}), "new"); }

TEST_F(LaggingReads, MayBeOldInSessionMode) {
  settings_.options.linearizable_reads = false;
  EXPECT_EQ(Read({Get("/a")}), "old");
}

TEST_F(LaggingReads, AreNewAfterASync) {
  settings_.options.linearizable_reads = false;
  EXPECT_EQ(Read({{Op::kSync, Jute("/")}, Get("/a")}), "new");
}

TEST_F(Clients, SessionsSurviveWhenTheStoreClosesAndOpens) {
  RawClient& c = Begin();
  c.Do({Create("/flushed", "1", CreateMode::kEphemeral)});
  store(0).Flush();
  ASSERT_TRUE(Until([&] { return store(0).durable() == store(0).applied(); }));
  c.Do({Create("/logged", "2"), Get("/logged", true)});
  c.Send({Set("/logged", "2"), Children("/")});
  ASSERT_TRUE(Until([&] { return FactsOf(0).outstanding > 0; }));
  hosts_[0]->process()->Post([&] { processes_[0]->Reopen(group(0).id()); });
  ASSERT_TRUE(Until([&] { return c.closed && AllServe(); }));
  RawClient& again = Resume(0, c);
  EXPECT_EQ(again.Ask(Get("/flushed")).text() + again.Ask(Get("/logged")).text(), "12");
  again.Do({{Op::kCloseSession}});
  EXPECT_EQ(FactsOf(0).nodes, 5u);
}

TEST_F(Clients, OnlyTheClientThatUsesUpTheMemoryIsClosed) {
  settings_.options.memory_bytes = 2 << 20;
  RawClient &slow = Begin(), &watcher = Connect(0), &greedy = Connect(0);
  const std::string large(50'000, 'x');
  slow.Do({Create("/a", large)});
  slow.SetReading(false);
  slow.Send(std::vector(200, Get("/a")));
  EXPECT_EQ(greedy.Try(Multi(std::vector(200, Get("/a")), Op::kMultiRead)), kConnectionLoss);
  for (int i = 0; i < 50; ++i) watcher.Ask(Exists("/" + large + std::to_string(i), true));
  EXPECT_TRUE(watcher.closed);
  slow.SetReading(true);
  for (int i = 0; i < 200; ++i) ASSERT_EQ(slow.Next().text().size(), large.size());
}

TEST_F(Clients, ManyReadersOfALargeNodeTakeTurns) {
  settings_.options.memory_bytes = 1 << 20;
  const std::string large(100'000, 'x');
  Begin().Do({Create("/a", large)});
  std::vector<RawClient*> readers(30);
  for (RawClient*& reader : readers) reader = &Connect(0);
  for (RawClient* reader : readers) reader->Send({Get("/a")});
  for (RawClient* reader : readers) EXPECT_EQ(reader->Next().text().size(), large.size());
}

TEST_F(Clients, ConnectionsAndFramesHaveLimits) {
  settings_.options.max_connections_per_address = 2;
  settings_.options.max_frame_bytes = 1000;
  RawClient &c = Begin(), &mute = Dial(0);
  c.Do({Create("/a", std::string(900, 'x'))});
  EXPECT_FALSE(Dial(0).Handshake({}));
  EXPECT_EQ(c.Try(Set("/a", std::string(1000, 'x'))), kConnectionLoss);
  EXPECT_TRUE(Until([&] { return mute.closed; }));
  Connect(0).Do({Get("/a")});
}

TEST_F(Clients, SilentConnectionsMakeRoom) {
  settings_.options.max_connections = 2;
  RawClient &c = Begin(), &mute = Dial(0);
  c.Do({Create("/a")});
  Connect(0).Do({Get("/a")});
  EXPECT_TRUE(mute.closed);
  EXPECT_FALSE(Dial(0).Handshake({}));
  c.Do({Get("/a")});
}

TEST_F(Clients, OfThoseThatHaveLeftOnlyTheEndOfTheSessionCounts) {
  RawClient &writer = Begin(), &closer = Connect(0), &reader = Connect(1);
  writer.Do({Create("/a", "kept")});
  closer.Do({Create("/e", "", CreateMode::kEphemeral)});
  hosts_[0]->process()->StallFor(env::milliseconds(100));
  writer.Send({Set("/a", "late")});
  closer.Send({{Op::kCloseSession}});
  writer.Leave();
  closer.Leave();
  world_.RunFor(env::seconds(3));
  EXPECT_EQ(reader.Ask(Get("/a")).text(), "kept");
  EXPECT_EQ(reader.Try(Exists("/e")), kNoNode);
}

TEST_F(Clients, MalformedRequestsAreAnswered) {
  settings_.options.reconfig = true;
  RawClient& c = Begin();
  const Acl acl{{kMayAll, "ip", "10.1.2.3/8"}, {kMayAll, "world", "anyone"}};
  const std::vector<Call> sound = {
      Create("/a", "x", {}, acl),
      Create("/a/b", "", CreateMode::kEphemeral),
      Delete("/a/b"),
      Create("/zookeeper/quota/a"),
      Create("/zookeeper/quota/a/zookeeper_stats"),
      Multi({Create("/a/c"), Set("/a", "yz"), Delete("/a/c")}),
      Multi({Get("/a"), Children("/a")}, Op::kMultiRead),
      Children("/a", true),
      {Op::kGetAcl, Jute("/a")},
      {Op::kAddWatch, Jute("/a", 1)},
      {Op::kSetWatches, Jute(int64_t{1}, Strings{"/a"}, Strings{"/b"}, Strings{"/"})},
      {Op::kReconfig, Jute("server.9=h:1:2;3", "1", "", int64_t{-1})}};
  Random& random = world_.random();
  std::vector<Call> calls;
  for (int i = 0; i < 2000; ++i) {
    std::string& body = calls.emplace_back(sound[random.Below(sound.size())]).body;
    while (random.Chance(0.7))
      body[random.Below(body.size())] = "\0\1\2/:;\x7f\x80\xff"[random.Below(9)];
    if (random.Chance(0.1)) body.resize(random.Below(body.size()));
  }
  c.Send(calls);
  for (int xid = 1; xid <= std::ssize(calls); ++xid) ASSERT_EQ(c.Next().xid, xid);
  const Reply counted = c.Ask({Op::kGetAllChildrenNumber, Jute("/")});
  EXPECT_EQ(counted.body, Jute(static_cast<int32_t>(FactsOf(0).nodes) - 1));
}

}  // namespace
}  // namespace cairn::zookeeper::harness::session_test

// Nodes that are not members yet, or no longer, over real sockets. Tests introductions, contact
// from strangers, and that removed members learn of their removal.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/base/log.h"
#include "src/env/posix/real_env.h"
#include "src/env/posix/test_loop.h"
#include "src/net/transport/introduction_client.h"
#include "src/net/transport/transport.h"

namespace cairn::transport::strangers_test {
namespace {

using env::posix::TurnUntil;
using testing::ElementsAre;
using testing::IsEmpty;

class Member : public Receiver {
 public:
  void Start(env::Env env, uint64_t id, std::vector<std::string> urls,
             std::function<std::string()> introduction = {}) {
    Options options;
    options.cluster = cluster;
    options.self = NodeId(id);
    options.self_urls = std::move(urls);
    options.introduction = std::move(introduction);
    options.listen = {env::Address{"127.0.0.1:0"}};
    options.min_backoff = env::milliseconds(2);
    options.max_backoff = env::milliseconds(20);
    auto made = Transport::Create(env, options, this);
    ASSERT_TRUE(made.ok()) << made.status();
    transport = *std::move(made);
  }
  env::Address address() const { return transport->BoundTo().at(0); }

  void OnFrame(NodeId from, uint8_t, SharedBytes payload) override {
    frames.push_back(std::to_string(from.value) + ":" + std::string(payload.view()));
  }
  void OnPeerConnected(NodeId peer) override { connected.push_back(peer); }
  void OnPeerDisconnected(NodeId, const Status&) override {}
  Stranger OnStranger(NodeId node, const std::vector<std::string>& urls) override {
    strangers_urls = urls;
    if (verdict == Stranger::kAdded) transport->AddPeer(node, {env::Address{urls.at(0)}});
    return verdict;
  }
  bool WasRemoved(NodeId node) const override { return node == removed; }
  void OnRemovedBy(NodeId peer) override { removed_by.push_back(peer); }
  void OnSoughtByAnotherCluster(NodeId node) override { sought_by.push_back(node); }

  ClusterId cluster{0xc1};
  NodeId removed;
  Stranger verdict = Stranger::kUnknown;
  std::unique_ptr<Transport> transport;
  std::vector<std::string> frames, strangers_urls;
  std::vector<NodeId> connected, removed_by, sought_by;
};

class StrangersTest : public testing::Test {
 protected:
  StrangersTest() {
    log::SetSink([](log::Level, std::string_view, std::span<const log::Field>) {},
                 log::Level::kError);
  }
  ~StrangersTest() override { log::SetSink(nullptr, log::Level::kWarn); }
  env::posix::Loop& loop() { return env_.loop(); }

  env::posix::RealEnv env_;
};

TEST_F(StrangersTest, AStrangerThatIsHeardIsDialledWhereItSays) {
  Member a, b;
  a.Start(env_.env(), 1, {"one"});
  b.Start(env_.env(), 2, {});
  b.transport.reset();
  // It knows its own address only after it listens.
  b.Start(env_.env(), 2, {});
  const std::string where = b.address().text;
  b.transport.reset();
  Options again;
  again.cluster = ClusterId(0xc1);
  again.self = NodeId(2);
  again.self_urls = {where, "two"};
  again.listen = {env::Address{where}};
  auto made = Transport::Create(env_.env(), again, &b);
  ASSERT_TRUE(made.ok()) << made.status();
  b.transport = *std::move(made);

  a.verdict = Receiver::Stranger::kAdded;
  b.transport->AddPeer(NodeId(1), {a.address()});
  ASSERT_TRUE(TurnUntil(loop(), [&] { return !a.connected.empty() && !b.connected.empty(); }));
  EXPECT_THAT(a.strangers_urls, ElementsAre(where, "two"));
  EXPECT_TRUE(a.transport->Send(NodeId(2), Channel::kControl, Frame{7, "hello", {}}));
  ASSERT_TRUE(TurnUntil(loop(), [&] { return !b.frames.empty(); }));
  EXPECT_THAT(b.frames, ElementsAre("1:hello"));
}

TEST_F(StrangersTest, RemovedMembersAreToldAndUnknownOnesAreNot) {
  Member a, b;
  a.Start(env_.env(), 1, {});
  b.Start(env_.env(), 2, {});
  b.transport->AddPeer(NodeId(1), {a.address()});
  ASSERT_TRUE(TurnUntil(loop(), [&] { return !b.transport->stats().at(0).last_error.empty(); }));
  EXPECT_THAT(b.removed_by, IsEmpty());
  a.verdict = Receiver::Stranger::kRemoved;
  ASSERT_TRUE(TurnUntil(loop(), [&] { return !b.removed_by.empty(); }));
  EXPECT_EQ(b.removed_by[0], NodeId(1));
  EXPECT_FALSE(b.transport->stats().at(0).connected);
}

TEST_F(StrangersTest, LookingForAReplacedMemberIsNotBlamedOnTheUrls) {
  Member a, b;
  a.removed = NodeId(3);
  a.Start(env_.env(), 1, {});
  b.Start(env_.env(), 2, {"two"});
  b.transport->AddPeer(NodeId(3), {a.address()});
  const auto error = [&] { return b.transport->stats().back().last_error; };
  ASSERT_TRUE(TurnUntil(loop(), [&] { return !error().empty(); }));
  EXPECT_THAT(error(), testing::EndsWith("3 was removed, and another one has its address now"));
  EXPECT_THAT(b.removed_by, IsEmpty());
}

TEST_F(StrangersTest, WhomAnotherClusterLooksForIsToldSoAndHearsNothingOfIt) {
  Member a, b;
  a.Start(env_.env(), 1, {});
  b.cluster = ClusterId(0xbad);
  b.Start(env_.env(), 2, {"two"});
  const auto refused = [&] { return !b.transport->stats().back().last_error.empty(); };
  b.transport->AddPeer(NodeId(3), {a.address()});
  ASSERT_TRUE(TurnUntil(loop(), refused));
  EXPECT_THAT(a.sought_by, IsEmpty()) << "it looks for another node";
  b.transport->RemovePeer(NodeId(3));
  b.transport->AddPeer(NodeId(1), {a.address()});
  ASSERT_TRUE(TurnUntil(loop(), refused));
  ASSERT_FALSE(a.sought_by.empty());
  EXPECT_EQ(a.sought_by[0], NodeId(2));
  EXPECT_THAT(a.strangers_urls, IsEmpty());
}

TEST_F(StrangersTest, EveryoneMayAskWhoIsInTheCluster) {
  Member silent, a;
  silent.Start(env_.env(), 3, {});
  const std::string large(300'000, 'x');  // more than fits into a socket buffer
  a.Start(env_.env(), 1, {}, [&] { return "who we are" + large; });
  std::vector<std::string> told;
  IntroductionClient asking(env_.env(), {silent.address(), a.address()},
                            [&](std::string_view bytes) { told.emplace_back(bytes); });
  ASSERT_TRUE(TurnUntil(loop(), [&] { return told.size() == 1; }));
  EXPECT_EQ(told[0], "who we are" + large);
  // The caller does not accept the answer, so the search continues.
  ASSERT_TRUE(TurnUntil(loop(), [&] { return told.size() == 2; }));
  EXPECT_THAT(a.strangers_urls, IsEmpty()) << "one who asks is no peer";
}

}  // namespace
}  // namespace cairn::transport::strangers_test

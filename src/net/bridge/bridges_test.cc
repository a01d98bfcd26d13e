#include "src/net/bridge/bridges.h"

#include <gtest/gtest.h>

#include <array>
#include <list>
#include <memory>
#include <string>
#include <utility>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"

namespace cairn::bridge::bridges_test {
namespace {

using env::seconds;

constexpr size_t kCaller = 0, kThird = 1, kTarget = 2;

env::Address AddressOf(size_t i) { return {"m" + std::to_string(i) + ":1"}; }

// A request for a bridge between peer ports.
std::string Request(const std::string& target) {
  return '\x8a' + std::string("CAIRNP\n") + static_cast<char>(target.size()) + target;
}

// One without anything to send echoes.
struct End final : env::StreamHandler {
  End(std::unique_ptr<env::Stream> own, std::string bytes)
      : stream(std::move(own)), unsent(std::move(bytes)), echoes(unsent.empty()) {
    stream->Start(this);
  }
  void OnConnected() override { OnWritable(); }
  void OnData(std::string_view bytes) override {
    got += bytes;
    if (!echoes) return;
    const bool waits = !unsent.empty();
    unsent += bytes;
    if (!waits) OnWritable();
  }
  void OnWritable() override {
    const std::string_view all = unsent;
    if (!all.empty()) unsent.erase(0, stream->Write({&all, 1}));
  }
  void OnClosed(const Status&) override { stream.reset(); }

  std::unique_ptr<env::Stream> stream;
  std::string unsent, got;
  const bool echoes;
};

class BridgesTest : public ::testing::Test {
 protected:
  struct Node {
    std::unique_ptr<Bridges> bridges;
    std::unique_ptr<env::Listener> listener;
    std::list<End> ends;
  };

  BridgesTest() {
    for (size_t i = 0; i < nodes_.size(); ++i) {
      world_.AddHost("m" + std::to_string(i));
      Start(i);
    }
  }
  env::sim::Host& host(size_t i) { return *world_.hosts()[i]; }
  void Start(size_t i, PortKind kind = PortKind::kPeer) {
    host(i).Start([this, i, kind](env::sim::Process& process) {
      Node& node = *(nodes_[i] = std::make_unique<Node>());
      process.OnDeath([this, i] { nodes_[i].reset(); });
      node.bridges = Bridges::Make(process, process.env().network, kind);
      node.bridges->Follow([this] { return routes_; });
      const auto accept = [&node](auto stream) { node.ends.emplace_back(std::move(stream), ""); };
      node.listener = node.bridges->Listen(AddressOf(i), accept).value();
    });
    world_.RunFor(env::milliseconds(10));
  }
  void Kill(size_t i) {
    host(i).Kill(env::sim::CrashKind::kProcess);
    world_.RunFor(env::milliseconds(10));
  }
  void On(size_t i, env::Task task) {
    host(i).process()->Post(std::move(task));
    world_.RunFor(seconds(1));
  }
  End& Dial(size_t to, const std::string& bytes) {
    Node& node = *nodes_[kCaller];
    On(kCaller, [&] { node.ends.emplace_back(node.bridges->Connect(AddressOf(to)), bytes); });
    return node.ends.back();
  }
  bool Bridged() { return nodes_[kCaller]->bridges->IsBridged(AddressOf(kTarget)); }
  End& DialAround() {
    world_.network().Block(host(kCaller), host(kTarget));
    for (int i = 0; i < 10 && Dial(kTarget, "hello").got != "hello";) ++i;
    EXPECT_TRUE(Bridged());
    return nodes_[kCaller]->ends.back();
  }

  Routes routes_{.thirds = {AddressOf(kThird), AddressOf(3)}, .targets = {AddressOf(kTarget)}};
  std::array<std::unique_ptr<Node>, 4> nodes_;
  env::sim::World world_{1};
};

TEST_F(BridgesTest, LeadAroundABrokenLinkUntilItWorksAgain) {
  const End& bridged = DialAround();
  EXPECT_EQ(bridged.got, "hello");
  world_.RunFor(seconds(100));
  EXPECT_NE(bridged.stream, nullptr);
  world_.network().HealAll();
  world_.RunFor(seconds(3));
  EXPECT_EQ(bridged.stream, nullptr);
  EXPECT_FALSE(Bridged());
  EXPECT_EQ(Dial(kTarget, "again").got, "again");
}

TEST_F(BridgesTest, AnotherMemberTakesOver) {
  const End& first = DialAround();
  Kill(kThird);
  EXPECT_EQ(first.stream, nullptr);
  EXPECT_EQ(DialAround().got, "hello");
}

TEST_F(BridgesTest, ASlowReaderHoldsTheWriterBackAndLosesNothing) {
  End& caller = DialAround();
  End* target = nullptr;
  for (End& end : nodes_[kTarget]->ends) target = end.got == "hello" ? &end : target;
  ASSERT_NE(target, nullptr);
  On(kTarget, [&] { target->stream->SetReading(false); });
  std::string bytes;
  while (bytes.size() < 2 << 20) bytes += std::to_string(bytes.size());
  caller.unsent = bytes;
  On(kCaller, [&] { caller.OnWritable(); });
  EXPECT_GT(caller.unsent.size(), 1u << 20);
  On(kTarget, [&] { target->stream->SetReading(true); });
  EXPECT_TRUE(caller.got == "hello" + bytes);
}

TEST_F(BridgesTest, ARestartIsNoBrokenLink) {
  for (int pause = 0; pause < 1500; pause += 50) {
    Kill(kTarget);
    EXPECT_EQ(Dial(kTarget, "hello").stream, nullptr);
    world_.RunFor(env::milliseconds(pause));
    Start(kTarget);
    EXPECT_FALSE(world_.RunUntil(world_.now() + seconds(3), [this] { return Bridged(); }));
  }
}

TEST_F(BridgesTest, LeadOnlyToKnownPortsOfTheSameKind) {
  EXPECT_EQ(Dial(kThird, Request("m2:1")).got, '\x8b' + std::string("CAIRNP\n"));
  EXPECT_EQ(Dial(kThird, Request("m3:1")).stream, nullptr);
  EXPECT_TRUE(nodes_[3]->ends.empty());
  Kill(kTarget);
  Start(kTarget, PortKind::kData);
  const End& refused = Dial(kThird, Request("m2:1"));
  EXPECT_EQ(refused.stream, nullptr);
  EXPECT_EQ(refused.got, "");
}

TEST_F(BridgesTest, APeerPortLeadsToTheDataPortOfAMember) {
  for (const size_t i : {kCaller, kTarget}) {
    Kill(i);
    Start(i, PortKind::kData);
  }
  nodes_[kThird]->bridges->Follow([] { return Routes{.targets = {env::Address{"m2:2380"}}}; });
  EXPECT_EQ(DialAround().got, "hello");
}

TEST_F(BridgesTest, OtherBytesReachTheOwnerAlsoIfTheyBeginAlike) {
  for (size_t alike = 0; alike < 8; ++alike) {
    const std::string bytes = Request("").substr(0, alike) + "other";
    EXPECT_EQ(Dial(kTarget, bytes).got, bytes);
  }
}

}  // namespace
}  // namespace cairn::bridge::bridges_test

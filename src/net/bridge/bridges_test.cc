#include "src/net/bridge/bridges.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <array>
#include <list>
#include <memory>
#include <span>
#include <string>
#include <utility>
#include <vector>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/bridge/streams.h"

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

// The caller's network, with faults that depend on the bytes.
struct Faults {
  std::vector<env::Address> towards = {AddressOf(kTarget)};
  bool drops_sent = false, drops_received = false;  // from the first large packet on
};

class FaultyStream final : public Wrapped {
 public:
  FaultyStream(std::unique_ptr<env::Stream> stream, const Faults& faults)
      : Wrapped(std::move(stream), PortKind::kPeer), faults_(faults) {
    passing_ = true;
  }
  size_t Write(std::span<const std::string_view> pieces) override {
    std::string bytes(pieces.front());
    stuck_ = stuck_ || (faults_.drops_sent && bytes.size() > kMtu);
    if (!stuck_) socket_->Send(bytes);
    return bytes.size();
  }

 private:
  static constexpr size_t kMtu = 1400;
  void OnConnected() override { handler_->OnConnected(); }
  void OnData(std::string_view bytes) override {
    stuck_ = stuck_ || (faults_.drops_received && bytes.size() > kMtu);
    if (!stuck_) handler_->OnData(bytes);
  }
  void OnClosed(const Status& why) override { handler_->OnClosed(why); }

  const Faults& faults_;
  bool stuck_ = false;
};

struct FaultyNetwork final : env::Network {
  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler accept) override {
    return real->Listen(address, std::move(accept));
  }
  std::unique_ptr<env::Stream> Connect(const env::Address& address) override {
    if (std::ranges::count(faults.towards, address) == 0) return real->Connect(address);
    return std::make_unique<FaultyStream>(real->Connect(address), faults);
  }

  env::Network* real = nullptr;
  Faults faults;
};

class BridgesTest : public ::testing::Test {
 protected:
  struct Node {
    FaultyNetwork network;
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
      node.network.real = &process.env().network;
      node.bridges = Bridges::Make(process, i == kCaller ? node.network : *node.network.real, kind);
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
  Faults& faults() { return nodes_[kCaller]->network.faults; }
  // Sends a large message on the caller's newest connection. True: it has returned within `time`.
  bool Exchange(env::Duration time = seconds(1)) {
    std::list<End>& ends = nodes_[kCaller]->ends;
    End& end = ends.empty() || ends.back().stream == nullptr ? Dial(kTarget, "hello") : ends.back();
    const std::string message(8000, 'm');
    end.got.clear();
    end.unsent += message;
    host(kCaller).process()->Post([&end] {
      if (end.stream != nullptr) end.OnWritable();
    });
    world_.RunFor(time);
    return end.got == message;
  }
  bool BecomesBridged(bool bridged, int within_seconds) {
    for (int i = 0; i < within_seconds && Bridged() != bridged; ++i) Exchange();
    return Bridged() == bridged;
  }
  void Stall(env::Duration stall, env::Duration rest) {
    world_.network().Block(host(kTarget), host(kCaller));
    Exchange(stall);
    world_.network().HealAll();
    Exchange(rest);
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

TEST_F(BridgesTest, LeadAroundAWrongMtuInEitherDirection) {
  for (bool* drops : {&faults().drops_sent, &faults().drops_received}) {
    EXPECT_TRUE(Exchange());
    *drops = true;
    ASSERT_TRUE(BecomesBridged(true, 12));
    for (int i = 0; i < 30; ++i) ASSERT_TRUE(Exchange());
    *drops = false;
    ASSERT_TRUE(BecomesBridged(false, 15));
  }
}

TEST_F(BridgesTest, SkipAThirdWithTheSameFault) {
  faults() = {.towards = {AddressOf(kTarget), AddressOf(kThird)}, .drops_sent = true};
  ASSERT_TRUE(BecomesBridged(true, 25));
  EXPECT_TRUE(Exchange());
}

TEST_F(BridgesTest, AWrongMtuIsKnownAlsoWithoutAThird) {
  routes_.thirds = routes_.targets;
  faults().drops_sent = true;
  ASSERT_TRUE(BecomesBridged(true, 30));
  faults().drops_sent = false;
  EXPECT_TRUE(BecomesBridged(false, 15));
}

TEST_F(BridgesTest, BearOneStallButStayAwayFromALinkThatKeepsStalling) {
  EXPECT_TRUE(Exchange());
  Stall(seconds(4), env::milliseconds(500));
  EXPECT_FALSE(Bridged());
  for (int i = 0; i < 10; ++i) Stall(seconds(4), seconds(2));
  const End& bridged = nodes_[kCaller]->ends.back();
  for (int i = 0; i < 10; ++i) Stall(seconds(4), seconds(2));
  EXPECT_TRUE(Bridged());
  EXPECT_NE(bridged.stream, nullptr);
  EXPECT_TRUE(BecomesBridged(false, 25));
}

TEST_F(BridgesTest, AStarvedProcessIsNoBrokenLink) {
  const End& direct = Dial(kTarget, "hello");
  Random random(1);
  for (const size_t starved : {kTarget, kCaller, kThird}) {
    for (int i = 0; i < 200; ++i) {
      host(starved).process()->Pause();
      Exchange(env::sim::Upto(random, seconds(3)));
      host(starved).process()->Resume();
      world_.RunFor(env::sim::Upto(random, env::microseconds(500)));
      ASSERT_FALSE(Bridged());
    }
  }
  EXPECT_NE(direct.stream, nullptr);
}

TEST_F(BridgesTest, ALongLinkIsNotTriedForEver) {
  world_.network().options().short_write_chance = 0;
  world_.network().options().latency_min = world_.network().options().latency_max =
      env::milliseconds(100);
  EXPECT_FALSE(BecomesBridged(true, 30));
  EXPECT_TRUE(nodes_[kThird]->ends.empty());
}

TEST_F(BridgesTest, ABridgeLeadsToNoSecondOne) {
  End& end = Dial(kThird, Request("m2:1"));
  end.unsent = Request("m2:1");
  On(kCaller, [&] { end.OnWritable(); });
  EXPECT_EQ(end.stream, nullptr);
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

// Bursts and stalled clients, on a member with little memory.
#include <algorithm>
#include <span>

#include "src/services/zookeeper/api/connections.h"
#include "src/services/zookeeper/api/ensemble_harness.h"

namespace cairn::zookeeper::harness::memory_test {
namespace {

class ShortOfMemory : public EnsembleTest {
 protected:
  RawClient& BeginWith(size_t memory_bytes) {
    settings_.options.memory_bytes = memory_bytes;
    settings_.options.memory = pool_.Add("zookeeper", memory_bytes);
    RawClient& client = Begin();
    client.Do({Create("/a", large_)});
    return client;
  }
  std::vector<RawClient*> Crowd(size_t count) {
    std::vector<RawClient*> clients(count);
    for (RawClient*& client : clients) client = &Connect(0);
    return clients;
  }
  void ExpectAllAnswered(size_t clients, const Call& call) {
    const std::vector<RawClient*> crowd = Crowd(clients);
    for (RawClient* client : crowd) client->Send({call});
    for (RawClient* client : crowd) EXPECT_EQ(client->Next().error, Error::kOk);
    EXPECT_GT(stats().waits, 0u);
    EXPECT_EQ(stats().refusals, 0u);
  }
  MemoryPool::Stats stats() const { return pool_.stats()[0]; }

  const std::string large_ = std::string(500'000, 'x');
};

TEST_F(ShortOfMemory, LargeWritesTakeTurns) {
  BeginWith(6 << 20);
  ExpectAllAnswered(14, Set("/a", large_));
}

TEST_F(ShortOfMemory, ReadsOfManyNodesTakeTurns) {
  BeginWith(6 << 20);
  ExpectAllAnswered(14, Multi({Get("/a"), Get("/a")}, Op::kMultiRead));
}

TEST_F(ShortOfMemory, PausedReadersGiveWayOnlyWhenOthersWait) {
  RawClient& healthy = BeginWith(4 << 20);
  for (RawClient* paused : Crowd(5)) {
    paused->SetReading(false);
    paused->Send({Get("/a")});
    world_.RunFor(env::milliseconds(100));
  }
  world_.RunFor(env::seconds(3));
  healthy.Do({Exists("/a")});
  EXPECT_EQ(stats().refusals, 0u);
  const env::Time began = world_.now();
  for (int i = 0; i < 3; ++i) healthy.Do({Get("/a")});
  EXPECT_LT(world_.now() - began, env::seconds(2));
  EXPECT_GT(stats().refusals, 0u);
}

TEST_F(ShortOfMemory, HalfARequestKeepsNobodyOut) {
  RawClient &healthy = BeginWith(4 << 20), &halting = Connect(0);
  halting.SendBytes(Jute(900'000, 1));
  world_.RunFor(env::milliseconds(100));
  healthy.Do({Set("/a", large_)});
  EXPECT_TRUE(halting.closed);
  EXPECT_EQ(stats().refusals, 1u);
}

TEST_F(ShortOfMemory, WatchesBorrowAndStayWhenTheLenderNeedsItsPart) {
  RawClient &modest = BeginWith(2 << 20), &watcher = Connect(0);
  const MemoryPool::Share lender = pool_.Add("lender", 8 << 20);
  for (int i = 0; i < 50; ++i)
    watcher.Ask(Exists("/" + large_.substr(0, 50'000) + std::to_string(i), true));
  EXPECT_FALSE(watcher.closed);
  EXPECT_EQ(lender.credit(), 0u);
  lender.SetUsed(8 << 20);
  modest.Do({Exists("/a")});
  watcher.Do({Get("/a")});
  EXPECT_EQ(stats().refusals, 0u);
}

// It takes a little of each write, and never reports room.
class SlowSocket final : public env::Stream {
 public:
  explicit SlowSocket(size_t* taken) : taken_(taken) {}
  void Start(env::StreamHandler* handler) override { handler->OnData("dump"); }
  size_t Write(std::span<const std::string_view> pieces) override {
    const size_t bytes = std::min<size_t>(pieces.front().size(), 5000);
    *taken_ += bytes;
    return bytes;
  }
  void SetReading(bool) override {}
  std::string PeerName() const override { return "slow:1"; }

 private:
  size_t* const taken_;
};

TEST(SlowReader, IsNotTakenForStalled) {
  constexpr size_t kAnswerBytes = 100'000;
  Options options;
  options.memory_bytes = 3 * kAnswerBytes / 2;
  size_t taken = 0;
  std::unique_ptr<Connections> connections;
  env::sim::World world(1);
  world.AddHost("member").Start([&](env::sim::Process& process) {
    Connections::Handlers handlers;
    handlers.word = [](std::string_view) { return std::string(kAnswerBytes, 'x'); };
    connections =
        std::make_unique<Connections>(process.env().executor, options, std::move(handlers));
    connections->Accept(std::make_unique<SlowSocket>(&taken));
    process.OnDeath([&] { connections.reset(); });
  });
  world.RunFor(env::seconds(6));
  EXPECT_EQ(taken, kAnswerBytes);
}

}  // namespace
}  // namespace cairn::zookeeper::harness::memory_test

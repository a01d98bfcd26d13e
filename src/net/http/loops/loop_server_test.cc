// What only connection loops can get wrong. The other tests run with them too (test_loops.h).
#include "src/net/http/loops/loop_server.h"

#include <gtest/gtest.h>

#include <deque>

#include "src/env/sim/loops.h"
#include "src/net/http/test_server.h"

namespace cairn::http::testing::loop_server_test {
namespace {

using env::milliseconds;
using env::seconds;

std::string Numbered(size_t n) {
  return std::to_string(n) + std::string(n % 7 == 0 ? 40'000 : n % 50, '.');
}

// Sends 200 messages as fast as there is room.
struct Pump final : StreamHandler {
  explicit Pump(StreamCall c) : call(c) {}
  void OnMessage(std::string_view) override { OnDrained(); }
  void OnHalfClose() override {}
  void OnCancelled() override {}
  void OnDrained() override {
    for (; next < 200; ++next) {
      const std::string message = Numbered(next);
      const std::string_view pieces[] = {message};
      if (!call.TrySend(pieces, 100'000)) return;
    }
    call.Finish(OkStatus());
  }
  StreamCall call;
  size_t next = 0;
};

struct Mirror final : StreamHandler {
  explicit Mirror(StreamCall c) : call(c) {}
  void OnMessage(std::string_view message) override { call.Send(std::string(message)); }
  void OnHalfClose() override { call.Finish(OkStatus()); }
  void OnCancelled() override {}
  StreamCall call;
};

// A server and a process for its clients.
struct Rig {
  explicit Rig(size_t loops, const Options& options = {}, uint64_t seed = 1) : world(seed) {
    main = &world.AddHost("s").Start([&](env::sim::Process& process) {
      process.OnDeath([this] { server.reset(); });
      env::sim::SimLoops source(process);
      server = *LoopServer::Create({&source, loops}, options);
      server->HandleUnary("/t.T/Later", [this](const CallInfo&, std::string_view, UnaryCall call) {
        held.push_back(call);
      });
      server->HandleStream("/t.T/Pump", [](const CallInfo&, StreamCall call) {
        return std::make_unique<Pump>(call);
      });
      server->HandleStream("/t.T/Mirror", [](const CallInfo&, StreamCall call) {
        return std::make_unique<Mirror>(call);
      });
      EXPECT_TRUE(server->Listen({"s:1"}).ok());
    });
    others = &world.AddHost("c").Start([this](env::sim::Process& process) {
      process.OnDeath([this] {
        clients.clear();
        raw.reset();
      });
    });
    Run();
  }

  void Run(env::Duration time = milliseconds(100)) { world.RunFor(time); }
  env::sim::Process& loop(size_t i) const { return *main->loops()[i + 1]; }
  GrpcClient& Connect() {
    return *clients.emplace_back(
        std::make_unique<GrpcClient>(others->env(), others->env().network.Connect({"s:1"}),
                                     ClientOptions{}, [](const Status&) {}));
  }
  UnaryResult& CallLater(GrpcClient& client) {
    client.Unary(client.AddMethod("/t.T/Later"), "", &replies.emplace_back(), 0);
    return replies.back();
  }
  ClientCallId Open(GrpcClient& client, const std::string& path) {
    return client.OpenStream(client.AddMethod(path), &streams.emplace_back());
  }

  std::unique_ptr<LoopServer> server;
  std::vector<UnaryCall> held;
  std::deque<UnaryResult> replies;
  std::deque<StreamResult> streams;
  std::vector<std::unique_ptr<GrpcClient>> clients;
  std::unique_ptr<RawClient> raw;
  env::sim::World world;
  env::sim::Process* main = nullptr;
  env::sim::Process* others = nullptr;
};

TEST(Loops, StreamsArriveWholeAndInOrderWhileLoopsStall) {
  std::vector<std::string> expected;
  expected.reserve(200);
  for (size_t n = 0; n < 200; ++n) expected.push_back(Numbered(n));
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    Rig rig(1 + seed % 2, {}, seed);
    Random& random = rig.world.random();
    std::vector<ClientCallId> mirrors;
    for (int i = 0; i < 2; ++i) {
      GrpcClient& client = rig.Connect();
      client.Send(rig.Open(client, "/t.T/Pump"), "go");
      mirrors.push_back(rig.Open(client, "/t.T/Mirror"));
    }
    for (const std::string& message : expected) {
      for (size_t i = 0; i < 2; ++i) rig.clients[i]->Send(mirrors[i], message);
      const auto& loops = rig.main->loops();
      if (random.Chance(0.1)) loops[random.Below(loops.size())]->StallFor(milliseconds(2));
      rig.Run(env::sim::Upto(random, milliseconds(1)));
    }
    for (size_t i = 0; i < 2; ++i) rig.clients[i]->HalfClose(mirrors[i]);
    rig.Run(seconds(1));
    for (const StreamResult& stream : rig.streams) {
      ASSERT_TRUE(stream.done && stream.status.ok()) << "seed " << seed << ": " << stream.status;
      ASSERT_TRUE(stream.messages == expected) << "seed " << seed;
    }
    EXPECT_EQ(rig.server->stats().budget_used, 0u);
  }
}

TEST(Loops, ALateAnswerDoesNotReachTheNextConnectionWithTheSameNumber) {
  Rig rig(1);
  rig.CallLater(rig.Connect());
  rig.Run();
  // The loop will see the first client leave and the second come, while the main loop is busy.
  rig.loop(0).StallFor(seconds(1));
  rig.clients.clear();
  rig.Run();
  const UnaryResult& second = rig.CallLater(rig.Connect());
  rig.Run();
  rig.main->Post([&] {
    rig.main->Spend(seconds(2));
    rig.held[0].Reply("for the first");
  });
  rig.Run(seconds(3));
  ASSERT_EQ(rig.held.size(), 2u);
  rig.held[1].Reply("for the second");
  rig.Run();
  EXPECT_EQ(second.message, "for the second");
}

TEST(Loops, ALoopStopsReadingWhileTheMainLoopIsBehind) {
  Options options;
  options.server_budget_bytes = 2 << 20;
  Rig rig(1, options);
  GrpcClient& client = rig.Connect();
  const ClientCallId call = rig.Open(client, "/t.T/Mirror");
  rig.Run();
  rig.main->StallFor(seconds(2));
  const std::string message(10'000, 'm');
  for (int i = 0; i < 400; ++i) client.Send(call, message);
  rig.Run(seconds(1));
  EXPECT_GT(client.Send(call, ""), 2'000'000u) << "this much is still with the client";
  rig.Run(seconds(2));
  EXPECT_EQ(rig.streams[0].messages.size(), 401u) << rig.streams[0].status;
}

TEST(Loops, ConnectionsThatFillEveryWindowDoNotStarveAnother) {
  Options options;
  options.server_budget_bytes = 512 << 10;
  Rig rig(1, options);
  struct Slow final : StreamHandler {
    Slow(env::sim::Process* p, size_t* c) : process(p), count(c) {}
    void OnMessage(std::string_view) override {
      process->Spend(env::microseconds(50));
      ++*count;
    }
    void OnHalfClose() override {}
    void OnCancelled() override {}
    env::sim::Process* process;
    size_t* count;
  };
  size_t flooded = 0;
  rig.server->HandleStream("/t.T/Flood", [&](const CallInfo&, StreamCall) {
    return std::make_unique<Slow>(rig.main, &flooded);
  });
  for (int i = 0; i < 4; ++i) rig.Connect();
  rig.Run();
  constexpr size_t kEach = 20'000;
  for (size_t i = 0; i < 3; ++i) {
    const ClientCallId call = rig.Open(*rig.clients[i], "/t.T/Flood");
    for (size_t n = 0; n < kEach; ++n) rig.clients[i]->Send(call, "");
  }
  rig.Run(milliseconds(20));
  rig.CallLater(*rig.clients[3]);
  rig.Run(milliseconds(20));
  const env::Time arrived = rig.main->Now();
  ASSERT_TRUE(rig.world.RunUntil(rig.world.now() + seconds(5),
                                 [&] { return rig.server->ReadUntil() >= arrived; }));
  EXPECT_EQ(rig.held.size(), 1u);
  EXPECT_LT(flooded, 3 * kEach);
  rig.Run(seconds(5));
  EXPECT_EQ(flooded, 3 * kEach);
}

TEST(Loops, AStalledLoopDelaysOnlyItsOwnClients) {
  Rig rig(2);
  for (int i = 0; i < 4; ++i) rig.Connect();
  rig.Run();
  rig.loop(0).StallFor(seconds(1));
  for (const auto& client : rig.clients) rig.CallLater(*client);
  rig.Run();
  EXPECT_EQ(rig.held.size(), 2u);
  rig.Run(seconds(1));
  EXPECT_EQ(rig.held.size(), 4u);
}

TEST(Loops, ReadUntilWaitsForEveryLoop) {
  Rig rig(2);
  for (int i = 0; i < 2; ++i) rig.Connect();
  rig.Run();
  rig.loop(1).StallFor(seconds(1));
  for (const auto& client : rig.clients) rig.CallLater(*client);
  rig.Run();
  const env::Time sent = rig.main->Now();
  ASSERT_TRUE(rig.world.RunUntil(rig.world.now() + seconds(2),
                                 [&] { return rig.server->ReadUntil() >= sent; }));
  EXPECT_EQ(rig.held.size(), 2u);
}

// RESOURCE_EXHAUSTED promises that nothing has happened.
TEST(Loops, ARequestThatIsServedIsNotAlsoRefused) {
  Options options;
  options.large_request_patience = {};
  Rig rig(1, options);
  rig.server->SetGatekeeper([&](std::string_view, size_t) {
    rig.main->Spend(seconds(1));
    return Status(StatusCode::kResourceExhausted, "no room");
  });
  rig.raw = std::make_unique<RawClient>(rig.others->env(), env::Address{"s:1"});
  rig.Run();
  // Before it has acknowledged the settings, a client may send 64 KiB without asking.
  const std::string message = Message(std::string(40'000, 'x'));
  rig.raw->Send(Hello() + Headers(1, GrpcFields("/t.T/Later")));
  rig.Run();
  // The main loop takes its time to refuse, and the rest of the request comes meanwhile.
  rig.raw->Send(Frame(kData, 0, 1, message.substr(0, 16'000)));
  rig.Run();
  rig.raw->Send(Frame(kData, 0, 1, message.substr(16'000, 16'000)) +
                Frame(kData, kEndStream, 1, message.substr(32'000)));
  rig.Run(seconds(3));
  ASSERT_EQ(rig.held.size(), 1u);
  rig.held[0].Reply("served");
  rig.Run();
  EXPECT_EQ(rig.raw->frames.Data(1), Message("served"));
}

}  // namespace
}  // namespace cairn::http::testing::loop_server_test

// What only connection loops can get wrong. The other tests run with them too (test_loops.h).
#include "src/net/http/loops/loop_server.h"

#include <gtest/gtest.h>

#include <deque>

#include "src/env/sim/loops.h"
#include "src/net/http/session.h"
#include "src/net/http/sites.h"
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
      if (!call.TrySend(pieces)) return;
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
  explicit Rig(size_t loops, const Options& options = {}, uint64_t seed = 1,
               env::Lane lane_count = 0)
      : world(seed) {
    main = &world.AddHost("s").Start([&](env::sim::Process& process) {
      process.OnDeath([this] {
        server.reset();
        lanes.clear();
      });
      env::sim::SimLoops source(process);
      ConnectionLoops all{&source, loops, nullptr, {&process}};
      for (env::Lane lane = 1; lane <= lane_count; ++lane) {
        lanes.push_back(source.NewLane(lane));
        all.lanes.push_back(&lanes.back()->env().executor);
      }
      server = *LoopServer::Create(all, options);
      for (const auto& each : lanes) each->Start();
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
  env::sim::Process& loop(size_t i) const { return *main->loops()[lanes.size() + i + 1]; }
  env::sim::Process& lane(size_t n) const { return *main->loops()[n]; }
  GrpcClient& Connect() {
    return *clients.emplace_back(
        std::make_unique<GrpcClient>(others->env(), others->env().network.Connect({"s:1"}),
                                     ClientOptions{}, [](const Status&) {}));
  }
  UnaryResult& CallLater(GrpcClient& client) { return Call(client, "/t.T/Later"); }
  UnaryResult& Call(GrpcClient& client, const std::string& path, std::string_view message = {}) {
    client.Unary(client.AddMethod(path), message, &replies.emplace_back(), 0);
    return replies.back();
  }
  ClientCallId Open(GrpcClient& client, const std::string& path) {
    return client.OpenStream(client.AddMethod(path), &streams.emplace_back());
  }

  std::vector<std::unique_ptr<env::SideLoop>> lanes;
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
  options.large_request_timeout = {};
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

// ---- Lanes

using Lines = std::vector<std::string>;

std::string Where(const std::string& who, CallRef call) {
  return who + " on " + std::to_string(call.session()->lane());
}

// Answers each message with where it runs, and notes when it is destroyed.
struct Locator final : StreamHandler {
  Locator(StreamCall c, std::string w, Lines* e) : call(c), who(std::move(w)), ends(e) {}
  ~Locator() override { ends->push_back(who); }
  void OnMessage(std::string_view) override { call.Send(Where(who, call.ref())); }
  void OnHalfClose() override {}
  void OnCancelled() override {}
  std::optional<Suspended> Suspend() override { return Suspended{}; }
  StreamCall call;
  std::string who;
  Lines* ends;
};

// Two connection loops and two lanes. `on` has a site without a name for the main loop and each lane.
struct LaneRig : Rig {
  explicit LaneRig(const Options& options = {}) : Rig(2, options, 1, 2) {
    const auto where = [](const char* who) {
      return [who](auto&, auto, UnaryCall call) { call.Reply(Where(who, call.ref())); };
    };
    const auto locate = [this](const char* who) {
      return [this, who](auto&, StreamCall call) {
        return std::make_unique<Locator>(call, who, &ends);
      };
    };
    for (env::Lane n = 0; n <= 2; ++n) {
      sites.emplace_back(lane(n), *server,
                         Sites::Fallback{where("fallback"), locate("fallback"), nullptr},
                         n == 0 ? nullptr : &sites.front());
      Site& site = on.emplace_back(sites.back(), "");
      site.HandleUnary("/t.S/Where", where("site"));
      site.HandleUnary("/t.S/Later", [this](auto&, auto, UnaryCall call) { held.push_back(call); });
      site.HandleStream("/t.S/Pump",
                        [](auto&, StreamCall call) { return std::make_unique<Pump>(call); });
      site.HandleStream("/t.S/Locate", locate("site"));
    }
    server->HandleUnary("/t.S/Own", where("server"));
    for (int i = 0; i < 4; ++i) Connect();
  }
  ~LaneRig() {
    clients.clear();
    Run();
    for (Site& site : on) site.Close({StatusCode::kUnavailable, "closed"});
  }
  void Serve(size_t n) {
    on[n].SetServing(true);
    Run();
  }
  void ServeEverywhere() {
    for (size_t n = 0; n <= 2; ++n) Serve(n);
  }
  std::string Ask(size_t client, const std::string& path = "/t.S/Where", size_t bytes = 0) {
    const UnaryResult& reply = Call(*clients[client], path, std::string(bytes, 'x'));
    Run();
    return reply.message;
  }

  Lines ends;
  std::deque<Sites> sites;
  std::deque<Site> on;
};

TEST(Loops, ALaneServesWhileTheMainLoopStalls) {
  LaneRig rig;
  rig.Serve(2);
  rig.main->StallFor(seconds(2));
  EXPECT_EQ(rig.Ask(0), "site on 2");
  rig.clients[1]->Send(rig.Open(*rig.clients[1], "/t.S/Pump"), "go");
  rig.Run(seconds(1));
  EXPECT_EQ(rig.streams[0].messages.size(), 200u);
  rig.Run(seconds(1));
  EXPECT_EQ(rig.Ask(0, "/t.S/Where", 100'000), "fallback on 0");

  // The figures of all loops add up, and one that is stuck does not hold them back.
  rig.lane(1).StallFor(seconds(1));
  bool refreshed = false;
  rig.sites[0].RefreshStats(rig.main->Now() + milliseconds(50), [&] { refreshed = true; });
  rig.Run();
  EXPECT_TRUE(refreshed);
  EXPECT_EQ(rig.sites[0].stats().requests, 3u);
  EXPECT_EQ(rig.sites[2].stats().budget_used, 0u);
  const std::vector<MethodStats> stats = rig.sites[0].method_stats();
  EXPECT_EQ(std::ranges::find(stats, "/t.S/Where", &MethodStats::path)->handling.count(), 2u);
}

TEST(Loops, TheLanesOfOneNameShareTheConnections) {
  LaneRig rig;
  rig.ServeEverywhere();
  EXPECT_EQ((Lines{rig.Ask(0), rig.Ask(2), rig.Ask(2), rig.Ask(1), rig.Ask(3)}),
            (Lines{"site on 1", "site on 2", "site on 2", "site on 1", "site on 2"}));
  EXPECT_EQ(rig.Ask(0, "/t.S/Where", 100'000), "site on 0");
  EXPECT_EQ(rig.Ask(0, "/t.S/Own"), "server on 0");
}

TEST(Loops, ACallWhoseSiteHasLeftGoesToTheFallbackOfItsLane) {
  LaneRig rig;
  rig.Serve(1);
  GrpcClient& client = *rig.clients[0];
  const ClientCallId stream = rig.Open(client, "/t.S/Locate");
  client.Send(stream, "");
  rig.Run();
  rig.lane(1).StallFor(seconds(1));
  EXPECT_EQ(rig.Ask(0), "");
  rig.on[1].SetServing(false);
  rig.Serve(2);
  EXPECT_EQ(rig.on[1].HandOver(), 0u);
  rig.Run(seconds(1));
  EXPECT_EQ(rig.replies[0].message, "fallback on 1");
  EXPECT_EQ(rig.Ask(0), "site on 2");
  client.Send(stream, "");
  rig.Run();
  EXPECT_EQ(rig.streams[0].messages, (Lines{"site on 1", "fallback on 1"}));
}

TEST(Loops, CloseDestroysTheHandlersOnALaneAtOnce) {
  LaneRig rig;
  rig.Serve(1);
  rig.Open(*rig.clients[0], "/t.S/Locate");
  rig.Run();
  rig.on[1].Close({StatusCode::kNotFound, "removed"});
  EXPECT_EQ(rig.ends.size(), 1u);
  rig.Run();
  EXPECT_EQ(rig.streams[0].status.message(), "removed");
}

TEST(Loops, ALaneCanRegisterAMethodWhileAllRun) {
  LaneRig rig;
  rig.Serve(1);
  rig.lane(1).Post([&] {
    rig.on[1].HandleUnary(
        "/t.S/New", [](auto&, auto, UnaryCall call) { call.Reply(Where("new", call.ref())); });
  });
  rig.Run();
  EXPECT_EQ(rig.Ask(0, "/t.S/New"), "new on 1");
}

// Clients 0 and 2 share a connection loop.
TEST(Loops, ALaneThatIsBehindPausesOnlyItsOwnConnections) {
  Options options;
  options.server_budget_bytes = 2 << 20;
  LaneRig rig(options);
  rig.ServeEverywhere();
  GrpcClient& flooder = *rig.clients[0];
  const ClientCallId flood = rig.Open(flooder, "/t.S/Locate");
  rig.Run();
  rig.lane(1).StallFor(seconds(5));
  for (int i = 0; i < 400; ++i) flooder.Send(flood, std::string(10'000, 'm'));
  rig.Run(seconds(1));
  EXPECT_GT(flooder.Send(flood, ""), 2'000'000u) << "this much is still with the client";
  EXPECT_EQ(rig.Ask(2), "site on 2");

  // A keep-alive may be in the paused socket.
  const env::Time paused = rig.main->Now();
  const auto has_read = [&] { return rig.server->ReadUntil() >= paused; };
  EXPECT_FALSE(rig.world.RunUntil(rig.world.now() + seconds(1), has_read));
  EXPECT_TRUE(rig.world.RunUntil(rig.world.now() + seconds(5), has_read));
  rig.Run(seconds(2));
  EXPECT_EQ(rig.streams[0].messages.size(), 401u) << rig.streams[0].status;
}

TEST(Loops, ALargeRequestThatGetsNoAnswerGivesUpItsRoom) {
  Options options;
  options.server_budget_bytes = 2 << 20;
  LaneRig rig(options);
  rig.Serve(0);
  rig.Ask(0, "/t.S/Later", 400'000);
  rig.Ask(1, "/t.S/Later", 400'000);
  EXPECT_EQ(rig.held.size(), 1u);
  rig.Run(seconds(2));
  EXPECT_EQ(rig.held.size(), 2u);
}

TEST(Loops, LanesShareOneBudgetAndHearWhenItIsFree) {
  Options options;
  options.server_budget_bytes = 2 << 20;
  LaneRig rig(options);
  rig.ServeEverywhere();
  static constexpr size_t kBytes = 1'400'000;
  for (const size_t client : {0u, 1u}) rig.Ask(client, "/t.S/Later");
  const auto answer = [&](size_t lane, size_t call) {
    rig.lane(lane).Post([&rig, call] {
      if (rig.held.at(call).HasRoom(kBytes)) rig.held[call].Reply(std::string(kBytes, 'x'));
    });
    rig.Run(seconds(1));
  };
  for (size_t i = 0; i < 2; ++i) rig.loop(i).StallFor(seconds(2));
  answer(1, 0);
  answer(2, 1);
  rig.Run(seconds(1));
  EXPECT_EQ(rig.replies[0].message.size(), kBytes);
  EXPECT_EQ(rig.replies[1].replies, 0);
  answer(2, 1);
  EXPECT_EQ(rig.replies[1].message.size(), kBytes);
}

}  // namespace
}  // namespace cairn::http::testing::loop_server_test

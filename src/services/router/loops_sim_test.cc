// Members with four group loops: each kind of call reaches its store, whichever other loop is held.
#include <gtest/gtest.h>

#include <array>
#include <deque>

#include "src/cluster/member/trio_harness.h"
#include "src/env/sim/loops.h"
#include "src/net/http/test_server.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/services/router/etcd_front_end.h"

namespace cairn::router::loops_sim_test {

using env::seconds;
using http::testing::RawClient;
using http::testing::UnaryResult;

// The default store has the port 1 of each member. The store `locks` has the port 2, and its only copy
// is on the first member.
class HeldLoop : public ::testing::Test, public member::TrioBase {
 protected:
  HeldLoop() : TrioBase(1) {
    on_started_ = [this](size_t i, env::sim::Process& process) { Serve(i, process); };
    on_dying_ = [this](size_t i) {
      processes_[i]->StopLoops();
      front_ends_[i].reset();
      servers_[i].reset();
    };
    for (size_t i = 0; i < kMembers; ++i) {
      Start(i, [this](member::MemberOptions& options, env::sim::Process& process) {
        options.wal.segment_bytes = 2 << 20;
        options.loops = {&sources_.emplace_back(process), 4};
      });
    }
    others_.Start([this](env::sim::Process& process) {
      process.OnDeath([this] {
        clients_.clear();
        raw_clients_.clear();
      });
    });
  }
  void SetUp() override {
    ASSERT_TRUE(Until([&] { return members_[0] != nullptr && members_[0]->versions().served(); }));
    member::Host& host = *processes_[0];
    host.executor().Post([&] {
      host.admin().Create({.name = "locks", .where = {.members = {host.self()}}},
                          host.executor().Now() + seconds(10),
                          [this](const Result<placement::StoreRecord>& made) {
                            if (made.ok()) locks_ = made->group;
                          });
    });
    ASSERT_TRUE(Until([&] { return locks_.has_value(); }));
    ASSERT_NE(host.LaneOf(*locks_), host.lane());
    world_.RunFor(seconds(5));
  }
  ~HeldLoop() override {
    others_.Kill(env::sim::CrashKind::kProcess);
    End();
  }

  void Serve(size_t i, env::sim::Process& process) {
    member::Host& host = *processes_[i];
    http::Options http;
    http.metadata.assign(etcd::kMetadataNames.begin(), etcd::kMetadataNames.end());
    http::ConnectionLoops loops{&sources_.emplace_back(process), 1};
    for (member::HostView* const view : host.views()) loops.lanes.push_back(&view->executor());
    servers_[i] = *http::LoopServer::Create(loops, http);
    front_ends_[i] =
        *EtcdFrontEnd::Make(process.env(), host, *servers_[i],
                            {.self = host.self(), .speaks = {}, .login = {}, .api = {}});
    const std::string name = "m" + std::to_string(i);
    EXPECT_TRUE(servers_[i]->Listen({name + ":1"}).ok());
    EXPECT_TRUE(servers_[i]->ListenFor("locks", {name + ":2"}).ok());
  }
  void Hold(size_t i, GroupId group, env::Duration time) {
    for (env::sim::Process* const loop : hosts_[i]->process()->loops()) {
      if (loop->lane() == processes_[i]->LaneOf(group)) loop->StallFor(time);
    }
  }

  const UnaryResult& Call(const std::string& address, const std::string& method,
                          const google::protobuf::Message& request) {
    const env::Env env = others_.process()->env();
    http::GrpcClient& client = *clients_.emplace_back(std::make_unique<http::GrpcClient>(
        env, env.network.Connect({address}), http::ClientOptions{}, [](const Status&) {}));
    client.Unary(client.AddMethod("/etcdserverpb.KV/" + method), request.SerializeAsString(),
                 &results_.emplace_back(), 0);
    world_.RunFor(env::milliseconds(500));
    return results_.back();
  }
  bool Put(const std::string& address, const std::string& value) {
    const UnaryResult& result = Call(address, "Put", PutOf("k", value));
    return result.replies == 1 && result.status.ok();
  }
  std::string Get(const std::string& address) {
    etcdserverpb::RangeRequest range;
    range.set_key("k");
    etcdserverpb::RangeResponse found;
    found.ParseFromString(Call(address, "Range", range).message);
    return found.kvs_size() == 1 ? found.kvs(0).value() : "";
  }
  bool HttpGives(const std::string& address, const std::string& line, const std::string& body,
                 std::string_view wanted) {
    RawClient& client = raw_clients_.emplace_back(others_.process()->env(), env::Address{address});
    client.parse = false;
    client.Send(line + " HTTP/1.1\r\nHost: h\r\nContent-Length: " + std::to_string(body.size()) +
                "\r\n\r\n" + body);
    world_.RunFor(env::milliseconds(500));
    return client.received.find(wanted) != std::string::npos;
  }

  void ExpectServes(const std::string& address) {
    SCOPED_TRACE(address);
    const std::string large(300'000, 'x');
    EXPECT_TRUE(Put(address, large));
    EXPECT_TRUE(Get(address) == large);
    EXPECT_TRUE(Put(address, "hello"));
    EXPECT_EQ(Get(address), "hello");
    EXPECT_TRUE(HttpGives(address, "POST /v3/kv/range", R"({"key":"aw=="})", "aGVsbG8="));
    EXPECT_TRUE(HttpGives(address, "GET /health", "", R"("health":"true")"));
  }

  env::sim::Host& others_ = world_.AddHost("clients");
  std::deque<env::sim::SimLoops> sources_;
  std::array<std::unique_ptr<http::Server>, kMembers> servers_;
  std::array<std::unique_ptr<EtcdFrontEnd>, kMembers> front_ends_;
  std::optional<GroupId> locks_;
  std::deque<UnaryResult> results_;
  std::vector<std::unique_ptr<http::GrpcClient>> clients_;
  std::deque<RawClient> raw_clients_;
};

TEST_F(HeldLoop, AStoreAnswersWhileTheLoopOfTheDefaultStoreIsHeld) {
  for (size_t i = 0; i < kMembers; ++i) Hold(i, kFirstGroup, seconds(20));
  etcdserverpb::RangeRequest range;
  range.set_key("k");
  range.set_serializable(true);
  const UnaryResult& held = Call("m0:1", "Range", range);
  ExpectServes("m0:2");
  ExpectServes("m1:2");  // through the relay, and then the bridge
  EXPECT_TRUE(HttpGives("m0:2", "GET /metrics", "", "etcd_server_has_leader 1"));
  EXPECT_EQ(held.replies, 0);
  EXPECT_TRUE(Until([&] { return held.replies == 1; }));
  EXPECT_TRUE(held.status.ok()) << held.status;
}

TEST_F(HeldLoop, TheDefaultStoreAnswersWhileTheLoopOfAnotherIsHeld) {
  Hold(0, *locks_, seconds(20));
  const UnaryResult& held = Call("m0:2", "Put", PutOf("k", std::string(100'000, 'x')));
  ExpectServes("m0:1");
  EXPECT_EQ(held.replies, 0);
  EXPECT_TRUE(Until([&] { return held.replies == 1; }));
  ExpectServes("m0:2");
}

TEST_F(HeldLoop, AGroupLoopCallsAnotherMemberThroughTheMainLoop) {
  struct Receiver final : http::LocalReceiver {
    size_t OnMessage(std::string message) override { return OnPiece(std::move(message)); }
    void OnBegin(uint64_t) override {}
    size_t OnPiece(std::string piece) override {
      bytes += piece;
      return 0;
    }
    size_t unsent_bytes() const override { return 0; }
    void OnDone(const Status& status) override { end = status; }
    std::string bytes;
    std::optional<Status> end;
  } receiver;
  const std::string value(600'000, 'x');
  ASSERT_TRUE(Put("m0:2", value));
  std::unique_ptr<http::LocalCall> call;
  processes_[1]->executor().Post([&] {
    call = *front_ends_[1]->http().StartLocal(
        {.path = "/etcdserverpb.KV/Range", .peer = "c:1", .site = "locks"}, &receiver);
    etcdserverpb::RangeRequest range;
    range.set_key("k");
    call->Send(range.SerializeAsString());
  });
  ASSERT_TRUE(Until([&] { return receiver.end.has_value(); }));
  EXPECT_EQ(receiver.end, OkStatus());
  EXPECT_TRUE(receiver.bytes.ends_with(value + "\x20\x01"));  // and the count
}

}  // namespace cairn::router::loops_sim_test

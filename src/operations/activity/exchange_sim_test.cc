// Three simulated members with etcd's and ZooKeeper's front ends, and a limited user who uses all of them.
#include <gtest/gtest.h>

#include <array>
#include <deque>

#include "src/net/http/test_server.h"
#include "src/operations/activity/exchange.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/services/router/etcd_front_end.h"
#include "src/services/zookeeper/api/ensemble_harness.h"
#include "src/store/auth/limit_records.h"

namespace cairn::activity::exchange_sim_test {

using env::milliseconds;
using env::seconds;
using http::testing::StreamResult;
using http::testing::UnaryResult;
namespace pb = etcdserverpb;
namespace zk = zookeeper::harness;

class Limited : public ::testing::TestWithParam<uint64_t>, public member::TrioBase {
 protected:
  struct Parts {
    traffic::Meter meter;
    std::unique_ptr<http::Server> server;
    std::unique_ptr<router::EtcdFrontEnd> front_end;
    std::unique_ptr<zookeeper::HostedFrontEnd> zookeeper;
    std::optional<Exchange> exchange;
  };

  Limited() : TrioBase(GetParam()) {
    on_started_ = [this](size_t i, env::sim::Process& process) { Serve(i, process); };
    on_dying_ = [this](size_t i) { parts_[i].reset(); };
    for (size_t i = 0; i < kMembers; ++i) StartMember(i);
  }
  ~Limited() override {
    clients_.clear();
    sessions_.clear();
    End();
  }
  void StartMember(size_t i) {
    Start(i, [](member::MemberOptions& options, env::sim::Process&) {
      options.wal.segment_bytes = 2 << 20;
      zookeeper::AddStoreKind(options);
    });
  }
  void Serve(size_t i, env::sim::Process& process) {
    member::Host& host = *processes_[i];
    Parts& parts = parts_[i].emplace();
    http::Options http;
    http.metadata.assign(etcd::kMetadataNames.begin(), etcd::kMetadataNames.end());
    http.site_field = router::kStoreField;
    parts.server = http::Server::Create(process.env(), http);
    parts.front_end = *router::EtcdFrontEnd::Make(process.env(), host, *parts.server,
                                                  {.self = host.self(),
                                                   .speaks = {},
                                                   .login = {.bcrypt_cost = 4},
                                                   .api = {},
                                                   .meter = &parts.meter});
    EXPECT_TRUE(parts.server->Listen(AddressOf(i, 1)).ok());
    parts.zookeeper = *zookeeper::HostedFrontEnd::Make(
        process.env(), host,
        {.self = host.self(),
         .options = {.meter = &parts.meter},
         .listen = {AddressOf(i, 2)},
         .login_for = std::bind_front(&router::EtcdFrontEnd::LoginFor, parts.front_end.get())});
    parts.exchange.emplace(host, parts.meter);
  }
  static env::Address AddressOf(size_t i, int port) {
    return {"m" + std::to_string(i) + ":" + std::to_string(port)};
  }

  void SetUp() override {
    world_.RunFor(seconds(10));
    http::GrpcClient& anybody = Connect(0, "");
    for (const char* name : {"root", "anna", "bob"}) {
      pb::AuthUserAddRequest user;
      user.set_name(name);
      user.set_password(name);
      Must(anybody, "Auth/UserAdd", user);
      pb::AuthUserGrantRoleRequest grant;
      grant.set_user(name);
      grant.set_role("root");
      Must(anybody, "Auth/UserGrantRole", grant);
    }
    Must(anybody, "Auth/AuthEnable", pb::AuthEnableRequest());
    world_.RunFor(seconds(2));
  }

  http::GrpcClient& Connect(size_t i, const std::string& user, const std::string& store = "") {
    http::ClientOptions options;
    if (!store.empty()) options.metadata.emplace_back(router::kStoreField, store);
    if (!user.empty()) {
      pb::AuthenticateRequest login;
      login.set_name(user);
      login.set_password(user);
      pb::AuthenticateResponse answer;
      answer.ParseFromString(Must(Connect(i, "", store), "Auth/Authenticate", login));
      options.metadata.emplace_back("token", answer.token());
    }
    const env::Env env = outside_.env();
    return clients_.emplace_back(env, env.network.Connect(AddressOf(i, 1)), options,
                                 [](const Status&) {});
  }
  UnaryResult& Begin(http::GrpcClient& client, const std::string& method,
                     const google::protobuf::Message& request, env::Duration timeout = {}) {
    UnaryResult& result = results_.emplace_back();
    client.Unary(client.AddMethod("/etcdserverpb." + method), request.SerializeAsString(), &result,
                 0, timeout);
    return result;
  }
  std::string Must(http::GrpcClient& client, const std::string& method,
                   const google::protobuf::Message& request, env::Duration within = seconds(10)) {
    const UnaryResult& result = Begin(client, method, request);
    EXPECT_TRUE(Until(within, [&] { return result.replies == 1; })) << method;
    EXPECT_EQ(result.status, OkStatus()) << method;
    return result.message;
  }
  void SetLimit(const auth::LimitChange& change) {
    FirstLoop(0).Post([this, change] {
      members_[0]->replica().Propose(
          auth::LimitCommand(change), FirstLoop(0).Now() + seconds(5),
          [](const Result<std::string>& r) { EXPECT_EQ(r.status(), OkStatus()); });
    });
    world_.RunFor(seconds(2));
  }

  // Each of `count` callers repeats the call as soon as it has an answer.
  void Flood(size_t i, int count, const std::string& method,
             const google::protobuf::Message& request, env::Duration timeout = {}) {
    http::GrpcClient& client = Connect(i, "anna");
    const http::ClientMethod path = client.AddMethod("/etcdserverpb." + method);
    for (int n = 0; n < count; ++n) {
      UnaryResult& result = Begin(client, method, request, timeout);
      result.on_reply = [=, this, &client, &result, bytes = request.SerializeAsString()](uint64_t) {
        if (result.status.ok()) ++served_[i];
        if (client.open()) client.Unary(path, bytes, &result, 0, timeout);
      };
    }
  }
  // Of all floods, after they have settled.
  double Rate() {
    world_.RunFor(seconds(5));
    served_ = {};
    world_.RunFor(seconds(20));
    return (served_[0] + served_[1] + served_[2]) / 20.0;
  }
  static pb::RangeRequest RangeOf(const std::string& key) {
    pb::RangeRequest range;
    range.set_key(key);
    return range;
  }

  env::sim::Process& outside_ = world_.AddHost("10.1.2.3").Start([](auto&) {});
  std::array<std::optional<Parts>, kMembers> parts_;
  std::array<int, kMembers> served_ = {};
  std::deque<UnaryResult> results_;
  std::deque<StreamResult> streams_;
  std::deque<http::GrpcClient> clients_;
  std::deque<zk::RawClient> sessions_;
};

INSTANTIATE_TEST_SUITE_P(Seeds, Limited, ::testing::Values(1, 2));

TEST_P(Limited, RequestsHoldOverThreeMembersAndThroughARestart) {
  SetLimit({"anna", 100});
  Flood(0, 40, "KV/Put", PutOf("k", "v"));
  Flood(1, 5, "KV/Range", RangeOf("k"));
  Flood(2, 1, "KV/Range", RangeOf("k"));
  EXPECT_NEAR(Rate(), 100, 5);
  EXPECT_GT(served_[2], 10);  // a member with few of its requests is not starved
  Must(Connect(0, "bob"), "KV/Put", PutOf("other"), milliseconds(100));

  Kill(2);
  EXPECT_NEAR(Rate(), 100, 20);
  StartMember(2);
  world_.RunFor(seconds(5));
  Flood(2, 20, "KV/Range", RangeOf("k"));
  EXPECT_NEAR(Rate(), 100, 20);
}

TEST_P(Limited, BytesHoldInBothDirections) {
  const pb::PutRequest large = PutOf("k", std::string(20'000, 'x'));
  Must(Connect(0, "bob"), "KV/Put", large);
  SetLimit({"anna", {}, 400'000});
  Flood(0, 4, "KV/Put", large);
  Flood(1, 4, "KV/Range", RangeOf("k"));
  Flood(2, 4, "KV/Range", RangeOf("k"));
  EXPECT_NEAR(Rate(), 20, 4);
}

TEST_P(Limited, ClientsThatGiveUpDoNotUseTheLimitUp) {
  SetLimit({"anna", 20});
  for (size_t i = 0; i < kMembers; ++i) Flood(i, 30, "KV/Range", RangeOf("k"), seconds(2));
  EXPECT_NEAR(Rate(), 20, 4);
}

TEST_P(Limited, OnlyAFullQueueRefusesAndLiftingTheLimitEmptiesIt) {
  SetLimit({"anna", 1});
  http::GrpcClient& anna = Connect(1, "anna");
  const size_t before = results_.size();
  for (int i = 0; i < 300; ++i) Begin(anna, "KV/Put", PutOf("k"));
  world_.RunFor(milliseconds(500));
  StreamResult& stream = streams_.emplace_back();
  http::GrpcClient& elsewhere = Connect(2, "anna");
  const auto id =
      elsewhere.OpenStream(elsewhere.AddMethod("/etcdserverpb.KV/RangeStream"), &stream);
  elsewhere.Send(id, RangeOf("k").SerializeAsString());
  elsewhere.HalfClose(id);
  world_.RunFor(milliseconds(500));
  EXPECT_FALSE(stream.done);

  SetLimit({"anna", 0});
  world_.RunFor(seconds(1));
  size_t made = 0, refused = 0;
  for (size_t i = before; i < before + 300; ++i) {
    made += results_[i].replies == 1 && results_[i].status.ok() ? 1 : 0;
    refused += etcd::IsEtcdError(results_[i].status, Reason::kTooManyRequests) ? 1 : 0;
  }
  EXPECT_EQ(made, 1 + traffic::Allowances::kMostWaiting);
  EXPECT_EQ(made + refused, 300U);
  EXPECT_TRUE(stream.done && stream.status.ok() && !stream.messages.empty()) << stream.status;
}

TEST_P(Limited, WaitingCallsKeepTheirLoginWhenTheirStoreLeavesTheMember) {
  FirstLoop(0).Post([this] {
    processes_[0]->admin().Create({.name = "shop", .where = {}}, FirstLoop(0).Now() + seconds(10),
                                  [](const auto& made) { EXPECT_EQ(made.status(), OkStatus()); });
  });
  world_.RunFor(seconds(10));
  SetLimit({"anna", 1});
  http::GrpcClient& anna = Connect(1, "anna", "shop");
  const size_t before = results_.size();
  for (int i = 0; i < 20; ++i) Begin(anna, "KV/Put", PutOf("k"));
  world_.RunFor(milliseconds(500));
  EXPECT_EQ(results_.back().replies, 0);
  FirstLoop(1).Post([this] { parts_[1]->front_end->Stop(FirstLoop(1).Now() + seconds(2), [] {}); });
  world_.RunFor(seconds(1));
  for (size_t i = before; i < results_.size(); ++i)
    EXPECT_TRUE(results_[i].replies == 1 && results_[i].status.ok()) << results_[i].status;
}

TEST_P(Limited, LargeRequestsThatWaitKeepNoOtherUserOut) {
  SetLimit({"anna", {}, 100'000});
  const pb::PutRequest large = PutOf("k", std::string(1'000'000, 'x'));
  http::GrpcClient &anna = Connect(0, "anna"), &bob = Connect(0, "bob");
  for (int i = 0; i < 20; ++i) Begin(anna, "KV/Put", large);
  world_.RunFor(seconds(2));
  Must(bob, "KV/Put", large, seconds(1));
}

TEST_P(Limited, LeasesAndSessionsLiveAndLocksAreReleasedAtOnce) {
  http::GrpcClient& anna = Connect(1, "anna");
  zk::RawClient& session =
      sessions_.emplace_back(world_, outside_.env().network.Connect(AddressOf(2, 2)));
  ASSERT_TRUE(session.Handshake({.timeout_ms = 4000}));
  session.Do({zk::Digest("anna:anna"), zk::Create("/lock", "", zookeeper::CreateMode::kEphemeral),
              zk::Create("/held", "", zookeeper::CreateMode::kEphemeral)});
  pb::LeaseGrantRequest grant;
  grant.set_id(7);
  grant.set_ttl(3);
  Must(anna, "Lease/LeaseGrant", grant);
  for (const char* key : {"lock/7", "held/7"}) {
    pb::PutRequest put = PutOf(key);
    put.set_lease(7);
    Must(anna, "KV/Put", put);
  }
  pb::LeaseKeepAliveRequest keep;
  keep.set_id(7);
  const auto stream = anna.OpenStream(anna.AddMethod("/etcdserverpb.Lease/LeaseKeepAlive"),
                                      &streams_.emplace_back());
  const auto live = [&] {
    anna.Send(stream, keep.SerializeAsString());
    const env::Time asked = world_.now();
    const bool answered = session.Ask({zookeeper::Op::kPing}).xid == zookeeper::kPingXid;
    return answered && world_.now() - asked < milliseconds(500);
  };
  ASSERT_TRUE(live());
  SetLimit({"anna", 5});
  ASSERT_TRUE(live());
  // Each request now waits for about 30 s.
  for (size_t i = 0; i < kMembers; ++i) Flood(i, 50, "KV/Range", RangeOf("k"));
  world_.RunFor(milliseconds(500));

  pb::DeleteRangeRequest unlock;
  unlock.set_key("lock/7");
  Must(anna, "KV/DeleteRange", unlock, milliseconds(200));
  const env::Time asked = world_.now();
  session.Do({zk::Delete("/lock")});
  EXPECT_LT(world_.now() - asked, milliseconds(200));

  unlock.set_key("no lock");
  const UnaryResult& waits = Begin(anna, "KV/DeleteRange", unlock);
  session.Send({zk::Get("/held")});
  for (int second = 0; second < 20; ++second) {
    ASSERT_TRUE(live()) << second;
    world_.RunFor(seconds(1));
  }
  EXPECT_EQ(waits.replies, 0);
  EXPECT_NE(Must(Connect(0, "bob"), "KV/Range", RangeOf("held/7")).find("held/7"),
            std::string::npos);
  ASSERT_TRUE(live());
  SetLimit({"anna", 10'000});
  EXPECT_EQ(session.Next().error, zookeeper::Error::kOk);
}

TEST_P(Limited, ZooKeepersWritesCountOneByOne) {
  SetLimit({"anna", 50});
  zk::RawClient& session =
      sessions_.emplace_back(world_, outside_.env().network.Connect(AddressOf(0, 2)));
  ASSERT_TRUE(session.Handshake({.timeout_ms = 40'000}));
  session.Do({zk::Digest("anna:anna"), zk::Create("/a")});
  const env::Time began = world_.now();
  session.Do(std::vector(550, zk::Set("/a", "v")));
  EXPECT_NEAR(static_cast<double>((world_.now() - began) / milliseconds(1)), 10'000, 2000);

  // The deletes do not wait, but they take no other write along.
  session.Do({zk::Create("/held", "", zookeeper::CreateMode::kEphemeral)});
  for (int i = 0; i < 250; ++i) session.Send({zk::Delete("/a"), zk::Create("/a")});
  for (int i = 0; i < 500; ++i) ASSERT_EQ(session.Next().error, zookeeper::Error::kOk);
  EXPECT_NEAR(static_cast<double>((world_.now() - began) / milliseconds(1)), 20'000, 4000);
}

}  // namespace cairn::activity::exchange_sim_test

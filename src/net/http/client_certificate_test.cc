// What handlers learn from a client's certificate.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <vector>

#include "src/env/sim/loops.h"
#include "src/net/http/server.h"
#include "src/net/http/test_server.h"
#include "src/net/tls/network.h"
#include "src/net/tls/self_signed.h"

namespace cairn::http::testing::client_certificate_test {
namespace {

constexpr env::Duration kDay = std::chrono::hours(24);

// A process that is a server and its own client.
struct Program {
  std::unique_ptr<env::Network> network;
  std::unique_ptr<Server> server;
  std::vector<std::unique_ptr<GrpcClient>> clients;
  std::vector<std::string> names;  // of the callers
  UnaryResult result;

  void Start(env::sim::SimLoops loops) {
    const env::Env env = loops.env();
    const tls::KeyPair pair =
        tls::MakeCertificate({.common_name = "alice", .hosts = {"h"}, .ends_in = kDay});
    ASSERT_TRUE(env::ReplaceFile(env.files, "/cert", pair.certificate).ok());
    ASSERT_TRUE(env::ReplaceFile(env.files, "/key", pair.key).ok());
    tls::Settings settings;
    settings.cert_file = settings.ca_file = "/cert";
    settings.key_file = "/key";
    settings.client_cert_auth = true;
    settings.protocols = {"h2", "http/1.1"};
    auto wrapped = tls::Wrap(env, settings);
    ASSERT_TRUE(wrapped.ok()) << wrapped.status();
    network = *std::move(wrapped);
    const env::Env secure{env.executor, env.files, *network};
    const auto wrap = [&](const env::Env& inner) { return tls::Wrap(inner, settings); };
    server = TestLoops() == 0 ? Server::Create(secure, {})
                              : *LoopServer::Create({&loops, TestLoops(), wrap}, {});
    server->HandleUnary("/t.T/Who", [this](const CallInfo& info, std::string_view, UnaryCall call) {
      names.emplace_back(info.common_name);
      call.Reply("");
    });
    for (const env::Address& address : {env::Address{"tls:h:1"}, env::Address{"h:2"}}) {
      ASSERT_TRUE(server->Listen(address).ok());
      clients.push_back(std::make_unique<GrpcClient>(secure, network->Connect(address),
                                                     ClientOptions{}, [](const Status&) {}));
    }
  }
  void Call(GrpcClient& client) { client.Unary(client.AddMethod("/t.T/Who"), "", &result, 0); }
};

TEST(ClientCertificate, ItsCommonNameComesWithEachCall) {
  Program program;
  env::sim::World world{1};
  env::sim::Host& host = world.AddHost("h");
  host.Start([&](env::sim::Process& process) {
    process.OnDeath([&] {
      program.clients.clear();
      program.server.reset();
      program.network.reset();
    });
    program.Start(env::sim::SimLoops(process));
  });
  for (size_t i : {0, 0, 1}) {
    host.process()->Post([&program, i] { program.Call(*program.clients[i]); });
    world.RunFor(env::seconds(1));
  }
  EXPECT_TRUE(program.result.status.ok()) << program.result.status;
  EXPECT_THAT(program.names, ::testing::ElementsAre("alice", "alice", ""));
}

}  // namespace
}  // namespace cairn::http::testing::client_certificate_test

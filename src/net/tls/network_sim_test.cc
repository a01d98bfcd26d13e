// TLS over the simulated network, which splits, delays and cuts what is written.
#include <gtest/gtest.h>

#include <string>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/tls/network.h"
#include "src/net/tls/self_signed.h"
#include "src/net/tls/test_end.h"

namespace cairn::tls::network_sim_test {
namespace {

using env::seconds;
using env::sim::Host;
using env::sim::Process;

constexpr env::Duration kDay = std::chrono::hours(24);

struct Node {
  Host* host = nullptr;
  std::unique_ptr<env::Network> network;
  std::unique_ptr<env::Listener> listener;
  End end;

  void Start(const KeyPair& authority, env::Task then) {
    auto begin = std::make_shared<env::Task>(std::move(then));
    host->Start([this, &authority, begin](Process& process) {
      process.OnDeath([this] {
        end = {};
        listener.reset();
        network.reset();
      });
      const KeyPair pair = MakeCertificate(
          {.common_name = host->name(), .hosts = {host->name()}, .ends_in = kDay}, &authority);
      env::FileSystem& files = process.env().files;
      ASSERT_TRUE(env::ReplaceFile(files, "/cert", pair.certificate).ok());
      ASSERT_TRUE(env::ReplaceFile(files, "/key", pair.key).ok());
      ASSERT_TRUE(env::ReplaceFile(files, "/ca", authority.certificate).ok());
      Settings settings;
      settings.cert_file = "/cert";
      settings.key_file = "/key";
      settings.ca_file = "/ca";
      auto wrapped = Wrap(process.env(), settings);
      ASSERT_TRUE(wrapped.ok()) << wrapped.status().message();
      network = *std::move(wrapped);
      (*begin)();
    });
  }
};

// Each side then sends what it has.
void Connect(env::sim::World& world, const KeyPair& authority, Node& server, Node& client) {
  server.host = &world.AddHost("server");
  client.host = &world.AddHost("client");
  const env::Address address{"tls:server:1"};
  server.Start(authority, [&server, address] {
    auto listener = server.network->Listen(address, [&server](std::unique_ptr<env::Stream> stream) {
      server.end.Begin(std::move(stream));
      server.end.Send();
    });
    ASSERT_TRUE(listener.ok());
    server.listener = *std::move(listener);
  });
  world.RunFor(seconds(1));
  client.Start(authority, [&client, address] {
    client.end.Begin(client.network->Connect(address));
    client.end.Send();
  });
}

TEST(TlsSim, CarriesEverythingAndReportsTheEnd) {
  const KeyPair authority = MakeCertificate({.ends_in = kDay, .authority = true});
  for (uint64_t seed = 1; seed <= 10; ++seed) {
    SCOPED_TRACE(seed);
    env::sim::WorldOptions options;
    options.network.split_chance = 0.5;
    options.network.short_write_chance = 0.5;
    Node server, client;  // their processes end with the world
    env::sim::World world(seed, options);
    server.end.to_send = Noise(700'000);
    client.end.to_send = Noise(500'000);
    Connect(world, authority, server, client);
    const std::string from_server = server.end.to_send, from_client = client.end.to_send;
    ASSERT_TRUE(world.RunUntil(world.now() + seconds(60), [&] {
      return client.end.data.size() >= from_server.size() &&
             server.end.data.size() >= from_client.size();
    }));
    EXPECT_TRUE(client.end.data == from_server);
    EXPECT_TRUE(server.end.data == from_client);
    if (seed % 2 == 0) {
      world.network().ResetBetween(*server.host, *client.host);
    } else {
      server.host->process()->Post([&] { server.end.stream.reset(); });
    }
    ASSERT_TRUE(world.RunUntil(world.now() + seconds(60), [&] { return client.end.closed; }));
    EXPECT_EQ(client.end.why.ok(), seed % 2 == 1);
  }
}

TEST(TlsSim, AWriteFindsRoomThatTheSocketHasNotReported) {
  const KeyPair authority = MakeCertificate({.ends_in = kDay, .authority = true});
  env::sim::WorldOptions options;
  options.network.short_write_chance = 1;
  options.network.buffer_bytes = 2 << 20;
  Node server, client;
  env::sim::World world(1, options);
  Connect(world, authority, server, client);
  ASSERT_TRUE(
      world.RunUntil(world.now() + seconds(60), [&] { return server.end.stream != nullptr; }));
  const std::string answer = Noise(1 << 20);
  server.host->process()->Post([&] {
    server.end.to_send = answer;
    for (int i = 0; i < 10'000; ++i) server.end.Send();
    EXPECT_EQ(server.end.sent, answer.size());
  });
  EXPECT_TRUE(world.RunUntil(world.now() + seconds(60), [&] { return client.end.data == answer; }));
}

}  // namespace
}  // namespace cairn::tls::network_sim_test

// TLS over the simulated network, which splits, delays and cuts what is written.
#include <gtest/gtest.h>

#include <algorithm>
#include <deque>
#include <string>
#include <utility>
#include <vector>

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

TEST(TlsSim, BatchesAreLargeOnlyWhileFewConnectionsHaveStalled) {
  const KeyPair authority = MakeCertificate({.ends_in = kDay, .authority = true});
  env::sim::WorldOptions options;
  options.network.short_write_chance = 0;
  options.network.buffer_bytes = 16 << 10;
  Node server, client;
  std::deque<End> writers, readers;
  env::sim::World world(1, options);
  Connect(world, authority, server, client);
  const auto on = [&](Node& node, env::Task task) {
    node.host->process()->Post(std::move(task));
    world.RunFor(seconds(2));
  };
  on(server, [&] {
    server.listener = *server.network->Listen({"tls:server:2"}, [&](auto stream) {
      readers.emplace_back().Begin(std::move(stream));
      readers.back().stream->SetReading(false);
    });
  });
  on(client, [&] {
    for (int i = 0; i < 21; ++i)
      writers.emplace_back().Begin(client.network->Connect({"tls:server:2"}));
  });
  // The socket has room for less than a batch, so a write takes exactly one.
  const std::string bytes(1 << 20, 'b');
  const std::string_view all = bytes;
  std::vector<size_t> taken;
  on(client, [&] {
    for (size_t i = 0; i < 20; ++i) taken.push_back(writers[i].stream->Write({&all, 1}));
  });
  std::vector<size_t> expected(20, 64 << 10);
  std::fill_n(expected.begin(), 3, 256 << 10);
  EXPECT_EQ(taken, expected);

  // Half of them are read, and the others are given up.
  on(server, [&] {
    for (size_t i = 0; i < readers.size(); i += 2) readers[i].stream->SetReading(true);
  });
  on(client, [&] {
    for (size_t i = 0; i < 20; ++i) writers[i].stream.reset();
  });
  world.RunFor(seconds(4 * 30 + 10));  // a large batch gets four times as long to leave
  on(client, [&] { EXPECT_EQ(writers[20].stream->Write({&all, 1}), size_t{256} << 10); });
  on(client, [&] { writers.clear(); });
  on(server, [&] { readers.clear(); });
}

TEST(TlsSim, TheWriterSeesASlowReadersProgressWithinALargeBatch) {
  const KeyPair authority = MakeCertificate({.ends_in = kDay, .authority = true});
  env::sim::WorldOptions options;
  options.network.short_write_chance = 0;
  options.network.buffer_bytes = 16 << 10;
  Node server, client;
  env::sim::World world(1, options);
  Connect(world, authority, server, client);
  world.RunFor(seconds(2));
  const std::string answer = Noise(1 << 20);
  server.end.to_send = answer;
  size_t sent = 0, read_then = 0;
  while (sent < answer.size()) {
    const size_t read = client.end.data.size();
    bool tried = false;
    server.host->process()->Post([&] {
      server.end.Send();
      tried = true;
    });
    ASSERT_TRUE(world.RunUntil(world.now() + seconds(60),
                               [&] { return tried && client.end.data.size() > read; }));
    if (std::exchange(sent, server.end.sent) != server.end.sent) read_then = read;
    ASSERT_LE(read - read_then, size_t{128} << 10);
  }
  EXPECT_TRUE(world.RunUntil(world.now() + seconds(60), [&] { return client.end.data == answer; }));
}

}  // namespace
}  // namespace cairn::tls::network_sim_test

#include "src/net/tls/shared_port.h"

#include <gtest/gtest.h>

#include <deque>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/tls/test_end.h"

namespace cairn::tls::shared_port_test {
namespace {

class SharedPort : public ::testing::Test {
 protected:
  static env::sim::WorldOptions Splitting() {
    env::sim::WorldOptions options;
    options.network.split_chance = 0.5;
    return options;
  }
  SharedPort() {
    const auto into = [](std::deque<End>& ends) {
      return [&ends](std::unique_ptr<env::Stream> s) { ends.emplace_back().Begin(std::move(s)); };
    };
    listener_ = *ListenOnSharedPort(process_.env().executor, process_.env().network, {"host:1"},
                                    {.handshakes = 2}, {into(tls_), into(plain_)});
  }
  End& Dial(const std::string& bytes) {
    End& end = clients_.emplace_back();
    end.to_send = bytes;
    end.Begin(process_.env().network.Connect({"host:1"}));
    end.Send();
    world_.RunFor(env::seconds(1));
    return end;
  }

  env::sim::World world_{1, Splitting()};
  env::sim::Process& process_ = world_.AddHost("host").Start([](auto&) {});
  std::deque<End> tls_, plain_, clients_;
  std::unique_ptr<env::Listener> listener_;
};

TEST_F(SharedPort, TheFirstByteDecidesAndNoneIsLost) {
  const std::string hello = "\x16" + Noise(100'000), request = "srvr" + Noise(100'000);
  Dial(hello);
  End& client = Dial(request);
  ASSERT_EQ(tls_.size(), 1u);
  ASSERT_EQ(plain_.size(), 1u);
  EXPECT_TRUE(tls_[0].data == hello);
  EXPECT_TRUE(plain_[0].data == request);
  plain_[0].to_send = "answer";
  plain_[0].Send();
  world_.RunFor(env::seconds(1));
  EXPECT_EQ(client.data, "answer");
  client.stream.reset();
  world_.RunFor(env::seconds(1));
  EXPECT_TRUE(plain_[0].closed);
}

TEST_F(SharedPort, SilentConnectionsAreLimitedInNumberAndTime) {
  Dial("").stream.reset();
  const End &first = Dial(""), &second = Dial(""), &third = Dial("");
  EXPECT_TRUE(first.closed);
  EXPECT_FALSE(second.closed);
  world_.RunFor(Limits().handshake_timeout);
  EXPECT_TRUE(second.closed && third.closed);
  EXPECT_TRUE(tls_.empty() && plain_.empty());
}

}  // namespace
}  // namespace cairn::tls::shared_port_test

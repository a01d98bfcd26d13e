// Hosts that stand for several addresses: listening on all of them, and connecting to one.
#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <sys/socket.h>
#include <unistd.h>

#include <optional>
#include <string>
#include <vector>

#include "src/base/log.h"
#include "src/env/posix/connect_race.h"
#include "src/env/posix/listener.h"
#include "src/env/posix/network.h"
#include "src/env/posix/test_loop.h"

namespace cairn::env::posix::addresses_test {
namespace {

using testing::ElementsAre;
using testing::HasSubstr;
using testing::StartsWith;

std::vector<SocketAddress> Numbers(const std::vector<std::string>& texts) {
  std::vector<SocketAddress> all;
  all.reserve(texts.size());
  for (const std::string& text : texts) {
    all.push_back(ResolveAtOnce(*ParseAddress({text}), /*to_listen=*/false).at(0));
  }
  return all;
}

class AddressesTest : public testing::Test {
 protected:
  void SetUp() override {
    log::SetSink([this](log::Level, std::string_view, auto) { ++warnings_; }, log::Level::kWarn);
    if (!Listen("[::1]:0").ok()) GTEST_SKIP() << "this machine has no IPv6";
    listeners_.clear();
  }
  void TearDown() override {
    log::SetSink(nullptr, log::Level::kWarn);
    for (const int fd : descriptors_) ::close(fd);
  }

  Network::AcceptHandler Accept(std::string name) {
    return [this, name = std::move(name)](std::unique_ptr<Stream> stream) {
      accepted_ = name + " from " + ParseAddress({stream->PeerName()})->host;
    };
  }
  // Sets port_.
  Status Keep(Result<std::unique_ptr<Listener>> listener) {
    if (!listener.ok()) return listener.status();
    port_ = ":" + ParseAddress((*listener)->BoundTo())->port;
    listeners_.push_back(*std::move(listener));
    return OkStatus();
  }
  Status Listen(const std::string& address) {
    return Keep(network_.Listen({address}, Accept(address.substr(0, address.rfind(':')))));
  }
  void ChooseFreePort() {
    ASSERT_TRUE(Listen(":0").ok());
    listeners_.clear();
  }

  // Which listener takes the connection and from where, or the error.
  std::string Race(const std::vector<std::string>& addresses) {
    accepted_.reset();
    const ConnectRace race(loop_, "name", Numbers(addresses), [this](const Result<int>& fd) {
      if (fd.ok()) return descriptors_.push_back(*fd);
      accepted_ = fd.status().message();
    });
    EXPECT_TRUE(TurnUntil(loop_, [&] { return accepted_.has_value(); }));
    return accepted_.value_or("");
  }
  std::string Call(const std::string& host) { return Race({host + port_}); }

  // A socket with a full queue drops all attempts to connect, as a firewall does.
  std::string SilentAddress(const std::string& host) {
    SocketAddress at = Numbers({host + ":0"})[0];
    const int server = descriptors_.emplace_back(::socket(at.family(), SOCK_STREAM, 0));
    const int client = descriptors_.emplace_back(::socket(at.family(), SOCK_STREAM, 0));
    pollfd queue{server, POLLIN, 0};
    EXPECT_TRUE(::bind(server, at.get(), at.length) == 0 && ::listen(server, 0) == 0 &&
                ::getsockname(server, at.get(), &at.length) == 0 &&
                ::connect(client, at.get(), at.length) == 0 && ::poll(&queue, 1, -1) == 1);
    return at.ToText();
  }

  Loop loop_;
  PosixNetwork network_{loop_};
  PosixNetwork other_program_{loop_};
  const AllListeners all_ = std::make_shared<AllListeners::element_type>();
  std::vector<std::unique_ptr<Listener>> listeners_;
  std::string port_;
  std::optional<std::string> accepted_;
  std::vector<int> descriptors_;
  int warnings_ = 0;
};

TEST_F(AddressesTest, AllAddressesAndLocalhostHaveBothFamilies) {
  for (const std::string host : {"0.0.0.0", "[::]", "[0:0::0]", "", "localhost"}) {
    ASSERT_TRUE(Listen(host + ":0").ok()) << host;
    EXPECT_EQ(Call("127.0.0.1"), host + " from 127.0.0.1");
    EXPECT_EQ(Call("[::1]"), host + " from ::1");
  }
  EXPECT_THAT(listeners_[0]->BoundTo().text, StartsWith("0.0.0.0:"));
  EXPECT_THAT(listeners_[1]->BoundTo().text, StartsWith("[::]:"));
  EXPECT_THAT(listeners_[4]->BoundTo().text, StartsWith("127.0.0.1:"));
  listeners_.clear();
  EXPECT_THAT(Call("[::1]"), HasSubstr("refused"));
}

TEST_F(AddressesTest, EachFamilyMayHaveAListenerOfItsOwn) {
  for (const std::string v4 : {"0.0.0.0", "127.0.0.1", "localhost"}) {
    for (const std::string v6 : {"[::]", "[::1]"}) {
      for (const bool v4_first : {true, false}) {
        ChooseFreePort();
        ASSERT_EQ(Listen((v4_first ? v4 : v6) + port_), OkStatus());
        ASSERT_EQ(Listen((v4_first ? v6 : v4) + port_), OkStatus());
        EXPECT_EQ(Listen(v4 + port_).code(), StatusCode::kAlreadyExists);
        EXPECT_EQ(Call("127.0.0.1"), v4 + " from 127.0.0.1");
        EXPECT_EQ(Call("[::1]"), v6 + " from ::1");
      }
    }
  }
  EXPECT_EQ(warnings_, 0);
}

TEST_F(AddressesTest, AnotherProgramMayKeepIpv6ButNotIpv4) {
  ChooseFreePort();
  ASSERT_TRUE(Keep(other_program_.Listen({"[::1]" + port_}, Accept("other"))).ok());
  ASSERT_EQ(Listen("0.0.0.0" + port_), OkStatus());
  EXPECT_EQ(warnings_, 1);
  EXPECT_EQ(Call("127.0.0.1"), "0.0.0.0 from 127.0.0.1");

  ASSERT_TRUE(Keep(other_program_.Listen({"127.0.0.1:0"}, Accept("other"))).ok());
  EXPECT_EQ(Listen("[::]" + port_).code(), StatusCode::kAlreadyExists);
}

TEST_F(AddressesTest, ANameIsServedAtThoseOfItsAddressesThatAreHere) {
  // 2001:db8:: is for examples, so no machine has it. A hosts file may repeat an address.
  const auto name = Numbers({"[2001:db8::1]:0", "127.0.0.2:0", "[2001:db8::2]:0", "[::1]:0",
                             "127.0.0.2:0", "127.0.0.3:0"});
  ASSERT_EQ(Keep(ListenOnAll(loop_, all_, {"name:0"}, name, Accept("name"))), OkStatus());
  for (const char* host : {"127.0.0.2", "[::1]", "127.0.0.3"}) {
    EXPECT_THAT(Call(host), StartsWith("name from"));
  }
  EXPECT_EQ(warnings_, 0);
}

TEST_F(AddressesTest, TheNextAddressIsTriedWhenOneIsSilentOrRefuses) {
  ChooseFreePort();
  const std::string refusing = "127.0.0.2" + port_;
  ASSERT_TRUE(Listen("127.0.0.1:0").ok());
  EXPECT_EQ(
      Race({SilentAddress("[::1]"), SilentAddress("127.0.0.1"), refusing, "127.0.0.1" + port_}),
      "127.0.0.1 from 127.0.0.1");
  EXPECT_EQ(Race({refusing, refusing}), "connect to name: Connection refused");
}

TEST(AlternateFamiliesTest, KeepsTheOrderOfEach) {
  std::vector<std::string> order;
  for (const SocketAddress& a : AlternateFamilies(
           Numbers({"[::1]:1", "[::1]:2", "[::1]:3", "[::1]:4", "127.0.0.1:5", "127.0.0.1:6"}))) {
    order.push_back(std::to_string(a.port()));
  }
  EXPECT_THAT(order, ElementsAre("1", "5", "2", "6", "3", "4"));
}

}  // namespace
}  // namespace cairn::env::posix::addresses_test

// What changed files do to open connections, in simulated time.
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <deque>
#include <string>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/tls/keys.h"
#include "src/net/tls/network.h"
#include "src/net/tls/self_signed.h"
#include "src/net/tls/test_end.h"

namespace cairn::tls::review_test {
namespace {

using testing::HasSubstr;

constexpr env::Duration kDay = std::chrono::hours(24);

KeyPair Authority(const std::string& name) {
  return MakeCertificate(
      {.common_name = name, .begins_in = -kDay, .ends_in = kDay, .authority = true});
}

KeyPair SignedBy(const KeyPair& authority) {
  return MakeCertificate(
      {.common_name = "leaf", .hosts = {"here"}, .begins_in = -kDay, .ends_in = kDay}, &authority);
}

// One process has the server and its clients, each with files of its own.
class ReviewTest : public testing::Test {
 protected:
  ReviewTest() {
    host_.Start([this](env::sim::Process& process) {
      process.OnDeath([this] {
        dialled_.clear();
        accepted_.clear();
        listener_.reset();
        networks_.clear();
      });
      listener_ = *Network("server", server_).Listen({"tls:here:1"}, [this](auto stream) {
        accepted_.emplace_back().Begin(std::move(stream));
      });
    });
    world_.RunFor(env::seconds(1));
  }

  env::Env Env() { return host_.process()->env(); }
  // Runs it in the process, and waits as long as new files may take.
  void Do(env::Task task) {
    host_.process()->Post(std::move(task));
    world_.RunFor(env::milliseconds(2500));
  }
  void Put(const std::string& path, const std::string& text) {
    EXPECT_TRUE(env::ReplaceFile(Env().files, "/" + path, text).ok());
  }
  void Write(const std::string& path, const std::string& text) {
    Do([&] { Put(path, text); });
  }
  Result<std::unique_ptr<env::Network>> Load(const std::string& name) {
    Settings settings;
    settings.peers = name != "server";
    settings.cert_file = "/" + name + ".pem";
    settings.key_file = "/" + name + ".key";
    settings.ca_file = "/" + name + ".ca";
    return Wrap(Env(), settings);
  }
  env::Network& Network(const std::string& name, const KeyPair& pair) {
    Put(name + ".pem", pair.certificate);
    Put(name + ".key", pair.key);
    Put(name + ".ca", old_.certificate + new_.certificate);
    return *networks_.emplace_back(*Load(name));
  }
  End& Dial(const KeyPair& pair) {
    End& end = dialled_.emplace_back();
    Do([&] { end.Begin(Network("client", pair).Connect({"tls:here:1"})); });
    return end;
  }

  const KeyPair old_ = Authority("old"), new_ = Authority("new"), server_ = SignedBy(new_);
  std::deque<std::unique_ptr<env::Network>> networks_;
  std::unique_ptr<env::Listener> listener_;
  std::deque<End> dialled_, accepted_;
  env::sim::World world_{1, {}};
  env::sim::Host& host_ = world_.AddHost("here");
};

TEST_F(ReviewTest, ARevokedKeyLosesItsConnectionsAndGetsNoOther) {
  const KeyPair bad = SignedBy(old_);
  const End &first = Dial(bad), &other = Dial(SignedBy(old_)), &second = Dial(bad);
  Do([&] { accepted_[2].stream->SetReading(false); });
  Write("server.ca.revoked", KeyId(bad.key));
  EXPECT_TRUE(first.closed && second.closed && accepted_[2].closed);
  EXPECT_THAT(accepted_[0].why.message(), HasSubstr("its key is revoked in /server.ca.revoked"));
  EXPECT_FALSE(other.closed);
  const auto renewed =
      SignCertificate({.common_name = "x", .ends_in = kDay}, PublicKeyOf(bad.key), new_);
  EXPECT_THAT(Dial({*renewed, bad.key}).why.message(), HasSubstr("certificate revoked"));
  Write("server.ca.revoked", "");
  EXPECT_FALSE(Dial(bad).closed);
}

TEST_F(ReviewTest, APeerLeavesAServerWhoseKeyIsRevoked) {
  const End& end = Dial(SignedBy(old_));
  Write("client.ca.revoked", KeyId(MakeKey()));
  EXPECT_FALSE(end.closed);
  Write("client.ca.revoked", KeyId(server_.key));
  EXPECT_THAT(end.why.message(), HasSubstr("is no longer trusted"));
  EXPECT_THAT(Dial(SignedBy(old_)).why.message(), HasSubstr("its key is revoked"));
}

TEST_F(ReviewTest, OnlyTheConnectionsOfADroppedAuthorityEnd) {
  const KeyPair third = Authority("third");
  KeyPair crossed = SignedBy(third);
  crossed.certificate += *CrossSign(third.certificate, new_);
  const End &of_old = Dial(SignedBy(old_)), &of_new = Dial(SignedBy(new_)), &below = Dial(crossed);
  Write("server.ca", new_.certificate);
  EXPECT_TRUE(of_old.closed);
  EXPECT_FALSE(of_new.closed || below.closed);
}

TEST_F(ReviewTest, APeerKeepsItsConnectionToAKeptKeyUntilThatIsRevokedOrUnlisted) {
  for (const auto& [list, text] : {std::pair("client.ca.kept", std::string("damaged")),
                                   std::pair("client.ca.revoked", KeyId(server_.key))}) {
    const End& end = Dial(SignedBy(old_));
    Write("client.ca.kept", KeyId(server_.key));
    Write("client.ca", Authority("third").certificate);
    EXPECT_FALSE(end.closed);
    Do([&] { dialled_.emplace_back().Begin(networks_.back()->Connect({"tls:here:1"})); });
    EXPECT_TRUE(dialled_.back().closed) << "it gets no new one";
    Write(list, text);
    EXPECT_TRUE(end.closed) << list;
  }
}

TEST_F(ReviewTest, ClientsHaveNoKeptKeys) {
  const KeyPair client = SignedBy(old_);
  const End& end = Dial(client);
  Write("server.ca.kept", KeyId(client.key));
  Write("server.ca", new_.certificate);
  EXPECT_TRUE(end.closed);
}

TEST_F(ReviewTest, AListThatIsDamagedOrGoneStaysInForce) {
  const KeyPair bad = SignedBy(new_);
  const End& of_old = Dial(SignedBy(old_));
  Write("server.ca.revoked", KeyId(bad.key));
  Write("server.ca.revoked", "abc");
  EXPECT_TRUE(Dial(bad).closed);
  Do([&] {
    EXPECT_THAT(Load("server").status().message(), HasSubstr("server.ca.revoked: line 1"));
  });
  Do([&] { EXPECT_TRUE(Env().files.Remove("/server.ca.revoked").ok()); });
  Write("server.ca", new_.certificate);
  EXPECT_TRUE(of_old.closed) << "the other files still count";
  EXPECT_TRUE(Dial(bad).closed);
}

TEST_F(ReviewTest, ADamagedCertificateDoesNotHoldUpARevocation) {
  const KeyPair bad = SignedBy(new_);
  const End& end = Dial(bad);
  Write("server.pem", "being replaced");
  Write("server.ca.revoked", KeyId(bad.key));
  EXPECT_TRUE(end.closed);
  EXPECT_FALSE(Dial(SignedBy(new_)).closed);
}

}  // namespace
}  // namespace cairn::tls::review_test

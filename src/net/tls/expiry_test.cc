#include "src/net/tls/expiry.h"

#include <gtest/gtest.h>

#include <string>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/net/tls/network.h"
#include "src/net/tls/openssl.h"
#include "src/net/tls/self_signed.h"

namespace cairn::tls::expiry_test {

using Days = std::chrono::days;

KeyPair Make(const std::string& name, int days, const KeyPair* issuer = nullptr) {
  return MakeCertificate(
      {.common_name = name, .ends_in = Days(days), .authority = name != "member"}, issuer);
}

// The same name and key, for longer.
std::string Renewed(const KeyPair& root, long days) {
  const CertificatePtr copy(
      PEM_read_bio_X509(ReadFrom(root.certificate).get(), nullptr, nullptr, nullptr));
  const KeyPtr key(PEM_read_bio_PrivateKey(ReadFrom(root.key).get(), nullptr, nullptr, nullptr));
  X509_gmtime_adj(X509_getm_notAfter(copy.get()), days * 86'400);
  X509_sign(copy.get(), key.get(), EVP_sha256());
  const BioPtr out(BIO_new(BIO_s_mem()));
  PEM_write_bio_X509(out.get(), copy.get());
  return TextIn(out);
}

class ExpiryTest : public testing::Test {
 protected:
  void On(env::Task task) {
    process_.Post(std::move(task));
    world_.RunFor(env::seconds(2));
  }
  void Write(const std::string& chain, const std::string& key, const std::string& authorities) {
    On([&] {
      env::FileSystem& files = process_.env().files;
      ASSERT_TRUE(env::ReplaceFile(files, "/cert", chain).ok());
      ASSERT_TRUE(env::ReplaceFile(files, "/key", key).ok());
      ASSERT_TRUE(env::ReplaceFile(files, "/ca", authorities).ok());
      if (network_ != nullptr) return;
      Settings settings;
      settings.cert_file = "/cert";
      settings.key_file = "/key";
      settings.ca_file = "/ca";
      network_ = Wrap(process_.env(), settings).value();
      expiry_ = std::make_unique<Expiry>(*network_);
      process_.OnDeath([this] { network_.reset(); });
    });
  }
  // For each certificate: "c" or "t" for its flag, its number, and the days of its life.
  std::string ReadValidities() {
    std::string text;
    On([&] {
      for (const Validity& v : expiry_->ReadValidities()) {
        text += v.flag.substr(2, 1) + std::to_string(v.number) + ":" +
                std::to_string((v.ends - v.begins + 3600) / 86'400) + (v.spare ? "(spare) " : " ");
      }
    });
    return text;
  }

  std::unique_ptr<env::Network> network_;
  std::unique_ptr<Expiry> expiry_;
  env::sim::World world_{1};
  env::sim::Process& process_ = world_.AddHost("m").Start([](env::sim::Process&) {});
};

TEST_F(ExpiryTest, TellsOfTheChainAndOfTheAuthoritiesThatItNeeds) {
  const KeyPair root = Make("root", 90), middle = Make("middle", 20, &root);
  const KeyPair leaf = Make("member", 30, &middle), namesake = Make("root", 5);
  Write(leaf.certificate + middle.certificate, leaf.key, namesake.certificate + root.certificate);
  EXPECT_EQ(ReadValidities(), "c2:20 c1:30 t2:90 t1:5(spare) ");
  Write(leaf.certificate, leaf.key, root.certificate + middle.certificate + Renewed(root, 40'000));
  EXPECT_EQ(ReadValidities(), "c1:30 t2:20 t3:40000 ");
}

TEST_F(ExpiryTest, OldAuthoritiesInOurOwnFileAreSpare) {
  const KeyPair root = Make("root", 90), former = Make("former", 5);
  const KeyPair leaf = Make("member", 30, &root);
  const std::string chain = leaf.certificate + former.certificate + root.certificate;
  Write(chain, leaf.key, former.certificate + Renewed(root, 900));
  EXPECT_EQ(ReadValidities(), "c1:30 c2:5(spare) c3:90(spare) t2:900 t1:5(spare) ");
  // Now only our own file tells of the root.
  Write(chain, leaf.key, former.certificate);
  EXPECT_EQ(ReadValidities(), "c1:30 c3:90 c2:5(spare) t1:5 ");
}

TEST_F(ExpiryTest, FollowsOnlyFilesThatComeIntoUse) {
  const KeyPair root = Make("root", 90);
  const KeyPair first = Make("member", 1, &root), second = Make("member", 2, &root);
  Write(first.certificate, first.key, root.certificate);
  Write(second.certificate, first.key, root.certificate);
  EXPECT_EQ(ReadValidities(), "c1:1 t1:90 ");
  Write(second.certificate, second.key, root.certificate);
  EXPECT_EQ(ReadValidities(), "c1:2 t1:90 ");
}

}  // namespace cairn::tls::expiry_test

#include "src/net/tls/keys.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/net/tls/chain.h"
#include "src/net/tls/key_lists.h"
#include "src/net/tls/pem.h"
#include "src/net/tls/self_signed.h"

namespace cairn::tls::keys_test {
namespace {

constexpr env::Duration kDay = std::chrono::hours(24);

KeyPair Authority(const std::string& name) {
  return MakeCertificate(
      {.common_name = name, .begins_in = -kDay, .ends_in = kDay, .authority = true});
}

TEST(Keys, AllFormsOfAKeyHaveOneId) {
  const KeyPair pair = Authority("a");
  const std::string id = KeyId(pair.certificate);
  EXPECT_EQ(id, KeyIdOfDer(PemBlocksIn(PublicKeyOf(pair.key)).at(0).der));
  EXPECT_EQ(KeyId(pair.key), id);
  EXPECT_EQ(KeyId(PublicKeyOf(pair.key)), id);
  EXPECT_NE(KeyId(MakeKey()), id);
  EXPECT_EQ(KeyId("no key"), "");
  EXPECT_EQ(KeyIdOfDer("abc"), "ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad");
}

TEST(Keys, AListHasOnlyIdsAndComments) {
  const std::string id = KeyIdOfDer("");
  EXPECT_THAT(*ParseKeyList("# m2\n\n " + id + " # its root\r\n" + id), testing::ElementsAre(id));
  for (const std::string& line :
       {id.substr(1), id + "0", "A" + id.substr(1), std::string(64, '\0')})
    EXPECT_THAT(ParseKeyList("\n" + line).status().message(), testing::HasSubstr("line 2"));
}

TEST(Keys, ASignatureFitsOneKeyAndOneText) {
  const KeyPair pair = Authority("a");
  const std::string signature = *SignBytes(pair.key, "text");
  EXPECT_TRUE(IsSignedBy(pair.certificate, "text", signature));
  EXPECT_FALSE(IsSignedBy(pair.certificate, "next", signature));
  EXPECT_FALSE(IsSignedBy(pair.certificate, "text", ""));
  EXPECT_FALSE(IsSignedBy(MakeKey(), "text", signature));
  EXPECT_FALSE(IsSignedBy("", "text", signature));
  EXPECT_FALSE(SignBytes(pair.certificate, "text").ok());
}

TEST(Keys, OnlyTheReceiverDecryptsAndOnlyWhatIsWhole) {
  const KeyPair pair = Authority("a");
  EXPECT_EQ(*Decrypt(pair.key, *EncryptFor(PublicKeyOf(pair.key), "")), "");
  const std::string encrypted = *EncryptFor(pair.certificate, "a secret");
  EXPECT_EQ(*Decrypt(pair.key, encrypted), "a secret");
  EXPECT_EQ(encrypted.find("secret"), std::string::npos);
  EXPECT_NE(*EncryptFor(pair.certificate, "a secret"), encrypted);
  EXPECT_FALSE(Decrypt(MakeKey(), encrypted).ok());
  EXPECT_FALSE(EncryptFor("", "a secret").ok());
  for (size_t i = 0; i < encrypted.size(); ++i) {
    std::string changed = encrypted;
    changed[i] ^= 0x10;
    EXPECT_FALSE(Decrypt(pair.key, changed).ok()) << i;
    EXPECT_FALSE(Decrypt(pair.key, encrypted.substr(0, i)).ok()) << i;
  }
}

// Whether our search finds a chain, and whether OpenSSL's does.
std::pair<bool, bool> Verdicts(const std::string& shown, const std::string& trusted) {
  const auto chain = DecodeCertificates({"", "", shown});
  auto roots = DecodeCertificates({"", "", trusted});
  const std::unique_ptr<X509_STORE, Freer<X509_STORE_free>> store(X509_STORE_new());
  for (const CertificatePtr& root : *roots) X509_STORE_add_cert(store.get(), root.get());
  std::vector<X509*> sent;
  STACK_OF(X509)* others = sk_X509_new_null();
  for (const CertificatePtr& one : *chain) {
    sent.push_back(one.get());
    sk_X509_push(others, one.get());
  }
  const std::unique_ptr<X509_STORE_CTX, Freer<X509_STORE_CTX_free>> check(X509_STORE_CTX_new());
  X509_STORE_CTX_init(check.get(), store.get(), sent[0], others);
  X509_STORE_CTX_set_flags(check.get(), X509_V_FLAG_X509_STRICT);
  const bool by_openssl = X509_verify_cert(check.get()) == 1;
  sk_X509_free(others);
  Authorities authorities(*std::move(roots));
  return {!FindChain(sent, {authorities, {}, true}), by_openssl};
}

TEST(Keys, AClientsCertificateIsNoServers) {
  const KeyPair authority = Authority("a");
  const KeyPair user = MakeCertificate({.ends_in = kDay, .client_only = true}, &authority);
  EXPECT_FALSE(Verdicts(user.certificate, authority.certificate).first);
}

TEST(Keys, ACrossSignedAuthorityServesThoseWhoTrustAnEarlierOne) {
  const KeyPair first = Authority("1"), second = Authority("2"), third = Authority("3");
  const std::string leaf =
      MakeCertificate({.common_name = "m", .begins_in = -kDay, .ends_in = kDay}, &third)
          .certificate;
  const std::string shown =
      leaf + *CrossSign(third.certificate, second) + *CrossSign(second.certificate, first);
  for (const std::string& trusted : {first.certificate, second.certificate, third.certificate,
                                     second.certificate + third.certificate}) {
    EXPECT_EQ(Verdicts(shown, trusted), std::pair(true, true));
  }
  EXPECT_EQ(Verdicts(leaf, second.certificate), std::pair(false, false));
  EXPECT_EQ(Verdicts(shown, Authority("2").certificate), std::pair(false, false));
  // It does not work the other way.
  const KeyPair old = MakeCertificate({.common_name = "m", .ends_in = kDay}, &second);
  EXPECT_EQ(Verdicts(old.certificate + shown, third.certificate), std::pair(false, false));
}

}  // namespace
}  // namespace cairn::tls::keys_test

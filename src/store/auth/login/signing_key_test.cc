#include "src/store/auth/login/signing_key.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <set>
#include <string>

#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/test_keys.h"
#include "src/store/auth/login/test_signatures.h"

namespace cairn::auth::signing_key_test {
namespace {

using ::testing::HasSubstr;

TEST(SigningKey, AcceptsThePublishedSignatures) {
  std::set<std::string_view> tried;
  for (const SignedText& known : kSignedTexts) {
    SCOPED_TRACE(std::string(known.method) + ", " + std::string(known.source));
    const bool shared = known.method.starts_with("HS");
    const auto key = shared ? SigningKey::Make(known.method, "", *FromBase64(known.key))
                            : SigningKey::Make(known.method, known.key, "");
    ASSERT_TRUE(key.ok()) << key.status();
    EXPECT_EQ(key->CanSign(), shared);
    const std::string signature = *FromBase64(known.signature);
    EXPECT_TRUE(key->Verify(known.text, signature));

    EXPECT_FALSE(key->Verify(std::string(known.text) + " ", signature));
    EXPECT_FALSE(key->Verify(known.text, ""));
    EXPECT_FALSE(key->Verify(known.text, signature.substr(1)));
    EXPECT_FALSE(key->Verify(known.text, signature + '\0'));
    EXPECT_FALSE(key->Verify(known.text, std::string(signature.size(), '\0')));
    for (const size_t at : {size_t{0}, signature.size() / 2, signature.size() - 1}) {
      std::string damaged = signature;
      damaged[at] = static_cast<char>(damaged[at] ^ 1);
      EXPECT_FALSE(key->Verify(known.text, damaged)) << at;
    }
    tried.insert(known.method);
  }
  EXPECT_EQ(tried.size(), std::size(kMethods));
}

TEST(SigningKey, SignsWithEveryMethod) {
  for (const std::string_view method : kMethods) {
    SCOPED_TRACE(method);
    const KeyPair pair = MakeKeys(method);
    const auto key = SigningKey::Make(method, pair.public_key, pair.private_key);
    ASSERT_TRUE(key.ok()) << key.status();
    EXPECT_EQ(key->method(), method);
    ASSERT_TRUE(key->CanSign());
    // Numbers that begin with zeros need their full length, so sign more than once.
    for (int i = 0; i < 20; ++i) {
      const std::string text = "text " + std::to_string(i);
      EXPECT_TRUE(key->Verify(text, key->Sign(text)));
    }
    if (pair.public_key.empty()) continue;
    const auto public_only = SigningKey::Make(method, pair.public_key, "");
    ASSERT_TRUE(public_only.ok()) << public_only.status();
    EXPECT_FALSE(public_only->CanSign());
    EXPECT_TRUE(public_only->Verify("text", key->Sign("text")));
  }
}

std::string ErrorOf(std::string_view method, std::string_view public_key,
                    std::string_view private_key) {
  const auto key = SigningKey::Make(method, public_key, private_key);
  EXPECT_FALSE(key.ok());
  return key.ok() ? "" : key.status().message();
}

TEST(SigningKey, RefusesWhatDoesNotFit) {
  const KeyPair p256 = MakeEc("P-256");
  EXPECT_THAT(ErrorOf("none", "", "x"), HasSubstr("unknown signature method \"none\""));
  EXPECT_THAT(ErrorOf("rs256", "", "x"), HasSubstr("give RS256"));
  EXPECT_THAT(ErrorOf("HS256", p256.public_key, ""), HasSubstr("needs a private key"));
  EXPECT_THAT(ErrorOf("ES256", "", ""), HasSubstr("needs a public or a private key"));
  EXPECT_THAT(ErrorOf("ES256", "x", ""), HasSubstr("in PEM format"));
  EXPECT_THAT(ErrorOf("ES256", "", p256.public_key), HasSubstr("the private key is not"));
  EXPECT_THAT(ErrorOf("ES256", MakeEc("P-256").public_key, p256.private_key),
              HasSubstr("does not belong"));
  EXPECT_THAT(ErrorOf("ES384", p256.public_key, ""), HasSubstr("on the curve secp384r1"));
  EXPECT_THAT(ErrorOf("RS256", p256.public_key, ""), HasSubstr("an RSA key"));
  EXPECT_THAT(ErrorOf("EdDSA", "", p256.private_key), HasSubstr("an Ed25519 key"));
  EXPECT_THAT(ErrorOf("PS512", "", MakeRsa(1024).private_key), HasSubstr("too short for PS512"));
  // Nobody is asked for the passphrase.
  EXPECT_THAT(ErrorOf("EdDSA", "", MakeEd25519("secret").private_key), HasSubstr("passphrase"));
}

}  // namespace
}  // namespace cairn::auth::signing_key_test

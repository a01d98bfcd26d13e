#include "src/store/auth/login/jwt.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>

#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/test_keys.h"
#include "src/store/auth/login/test_process.h"

namespace cairn::auth::jwt_test {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr env::Duration kLife = std::chrono::minutes(5);

class JwtTest : public ::testing::Test {
 protected:
  static SigningKey KeyFor(std::string_view method, const KeyPair& pair) {
    return *SigningKey::Make(method, pair.public_key, pair.private_key);
  }
  int64_t Seconds() { return process_.executor().UnixNanos() / 1'000'000'000; }
  // A token of another program with the same key.
  std::string Sign(const std::string& claims,
                   const std::string& header = R"({"alg":"HS256","typ":"JWT"})") {
    const std::string text = ToBase64(header) + "." + ToBase64(claims);
    return text + "." + ToBase64(key_.Sign(text));
  }
  bool Accepts(const std::string& claims) { return tokens_.Read(Sign(claims)).has_value(); }

  TestProcess process_;
  const SigningKey key_ = KeyFor("HS256", {"", "shared"});
  Jwt tokens_{process_.executor(), KeyFor("HS256", {"", "shared"}), kLife};
};

TEST_F(JwtTest, EveryMethodWorks) {
  for (const std::string_view method : kMethods) {
    SCOPED_TRACE(method);
    Jwt tokens(process_.executor(), KeyFor(method, MakeKeys(method)), kLife);
    const auto token = tokens.Issue({"röot\"", 7}, 9);
    ASSERT_TRUE(token.ok()) << token.status();
    const std::optional<Claims> claims = tokens.Read(*token);
    ASSERT_TRUE(claims);
    EXPECT_EQ(claims->user, "röot\"");
    EXPECT_EQ(claims->since, 7u);
    EXPECT_EQ(claims->revision, 9u);
    EXPECT_FALSE(claims->renewed_by_use);
  }
}

// Other programs read the claims too.
TEST_F(JwtTest, HasTheClaimsOfEtcd) {
  const std::string token = *tokens_.Issue({"root", 7}, 9);
  EXPECT_THAT(token, StartsWith(ToBase64(R"({"alg":"HS256","typ":"JWT"})") + "."));
  const size_t first = token.find('.') + 1;
  EXPECT_EQ(*FromBase64(std::string_view(token).substr(first, token.rfind('.') - first)),
            "{\"exp\":" + std::to_string(Seconds() + 300) +
                R"(,"revision":9,"user_since":7,"username":"root"})");
}

TEST_F(JwtTest, TokensOfOneSecondAreTheSame) {
  Jwt tokens(process_.executor(), KeyFor("ES256", MakeKeys("ES256")), kLife);
  const std::string token = *tokens.Issue({"root", 7}, 9);
  EXPECT_EQ(*tokens.Issue({"root", 7}, 9), token);
  EXPECT_NE(*tokens.Issue({"root", 8}, 9), token);
  process_.Wait(env::seconds(1));
  EXPECT_NE(*tokens.Issue({"root", 7}, 9), token);
}

TEST_F(JwtTest, TokensOfOtherProgramsHaveNoUserSince) {
  const std::optional<Claims> claims =
      tokens_.Read(Sign(R"({"username":"a","revision":9007199254740991,"more":{"x":[1,null]}})"));
  ASSERT_TRUE(claims);
  EXPECT_EQ(claims->user, "a");
  EXPECT_EQ(claims->since, std::nullopt);
  EXPECT_EQ(claims->revision, 9007199254740991u);
  EXPECT_TRUE(Accepts(R"({"username":"a","revision":1e300})"));
}

TEST_F(JwtTest, ClaimsThatEtcdWouldRefuse) {
  for (const std::string claims :
       {R"({"revision":1})", R"({"username":"a"})", R"({"username":1,"revision":1})",
        R"({"username":"","revision":1})", R"({"username":"a","revision":"1"})",
        R"({"username":"a","revision":-1})", R"({"username":"a","revision":1,"exp":"x"})",
        R"({"username":"a","revision":1,"exp":null})", R"({"username":"a","revision":1,"nbf":{}})",
        R"({"username":"a","revision":1,"user_since":"1"})", R"([])", R"("a")", R"({)", ""}) {
    EXPECT_FALSE(Accepts(claims)) << claims;
  }
}

TEST_F(JwtTest, Times) {
  const auto with = [this](const std::string& name, int64_t after) {
    return R"({"username":"a","revision":1,")" + name + "\":" + std::to_string(Seconds() + after) +
           "}";
  };
  EXPECT_TRUE(Accepts(with("exp", 2)));
  EXPECT_FALSE(Accepts(with("exp", 0)));
  EXPECT_FALSE(Accepts(with("exp", -1)));
  EXPECT_TRUE(Accepts(with("nbf", 0)));
  EXPECT_FALSE(Accepts(with("nbf", 2)));
  // The wall clock may be set while somebody relies on a token.
  EXPECT_EQ(tokens_.Read(Sign(with("exp", 1'000'000)))->valid_for, std::chrono::minutes(1));
  EXPECT_LE(tokens_.Read(Sign(with("exp", 10)))->valid_for, env::seconds(10));

  const std::string token = *tokens_.Issue({"root", 7}, 9);
  process_.Wait(kLife - env::seconds(2));
  EXPECT_TRUE(tokens_.Read(token));
  process_.Wait(env::seconds(2));
  EXPECT_FALSE(tokens_.Read(token));
}

TEST_F(JwtTest, OnlyTheConfiguredMethod) {
  const std::string claims = R"({"username":"a","revision":1})";
  EXPECT_TRUE(tokens_.Read(Sign(claims, R"({"alg":"HS256"})")));
  EXPECT_TRUE(tokens_.Read(Sign(claims, R"({"alg":"HS256","kid":"1"})")));
  for (const std::string header :
       {R"({"alg":"none"})", R"({"alg":"None"})", R"({"alg":"HS512"})", R"({"alg":1})", R"({})",
        R"({"alg":"HS256","crit":["exp"]})", "x", ""}) {
    EXPECT_FALSE(tokens_.Read(Sign(claims, header))) << header;
  }
  const std::string unsigned_text = ToBase64(R"({"alg":"none"})") + "." + ToBase64(claims);
  EXPECT_FALSE(tokens_.Read(unsigned_text + "."));
  EXPECT_FALSE(tokens_.Read(unsigned_text));

  // A famous attack: the public key as the secret of HS256.
  const KeyPair pair = MakeKeys("RS256");
  const Jwt rsa(process_.executor(), KeyFor("RS256", pair), kLife);
  const SigningKey forged = KeyFor("HS256", {"", pair.public_key});
  const std::string text = ToBase64(R"({"alg":"HS256"})") + "." + ToBase64(claims);
  EXPECT_FALSE(rsa.Read(text + "." + ToBase64(forged.Sign(text))));
}

TEST_F(JwtTest, DamagedOnesAreInvalid) {
  const std::string token = *tokens_.Issue({"root", 7}, 9);
  ASSERT_TRUE(tokens_.Read(token));
  for (size_t i = 0; i < token.size(); ++i) {
    std::string damaged = token;
    damaged[i] = damaged[i] == 'A' ? 'B' : 'A';
    EXPECT_FALSE(tokens_.Read(damaged)) << i;
    EXPECT_FALSE(tokens_.Read(token.substr(0, i))) << i;
  }
  EXPECT_FALSE(tokens_.Read(token + "="));
  EXPECT_FALSE(tokens_.Read(token + "."));
  const Jwt other(process_.executor(), KeyFor("HS256", {"", "other"}), kLife);
  EXPECT_FALSE(other.Read(token));
}

TEST_F(JwtTest, APublicKeyCannotIssue) {
  const KeyPair pair = MakeKeys("EdDSA");
  Jwt reader(process_.executor(), KeyFor("EdDSA", {pair.public_key, ""}), kLife);
  const auto token = reader.Issue({"root", 7}, 9);
  EXPECT_EQ(token.status().code(), StatusCode::kFailedPrecondition);
  EXPECT_THAT(token.status().message(), HasSubstr("priv-key"));
  Jwt writer(process_.executor(), KeyFor("EdDSA", {"", pair.private_key}), kLife);
  EXPECT_TRUE(reader.Read(*writer.Issue({"root", 7}, 9)));
}

}  // namespace
}  // namespace cairn::auth::jwt_test

#include "src/store/auth/login/simple_tokens.h"

#include <gtest/gtest.h>

#include <string>

#include "src/store/auth/login/base64.h"
#include "src/store/auth/login/test_process.h"

namespace cairn::auth::simple_tokens_test {
namespace {

constexpr env::Duration kLife = env::seconds(300);
constexpr std::string_view kSecret = "0123456789abcdef0123456789abcdef";

class SimpleTokensTest : public ::testing::Test {
 protected:
  SimpleTokensTest() { tokens_.SetSecret(kSecret); }
  std::string Issue() { return *tokens_.Issue({"root", 7}, 9); }

  TestProcess process_;
  SimpleTokens tokens_{process_.executor(), kLife};
};

TEST_F(SimpleTokensTest, EveryMemberReadsThem) {
  SimpleTokens other(process_.executor(), kLife);
  other.SetSecret(kSecret);
  const std::optional<Claims> claims = other.Read(Issue());
  ASSERT_TRUE(claims);
  EXPECT_EQ(claims->user, "root");
  EXPECT_EQ(claims->since, 7u);
  EXPECT_EQ(claims->valid_for, kLife);
  EXPECT_TRUE(claims->renewed_by_use);
  EXPECT_NE(Issue(), Issue());
}

TEST_F(SimpleTokensTest, EndWithTheSecret) {
  const std::string token = Issue();
  tokens_.SetSecret("another secret");
  EXPECT_FALSE(tokens_.Read(token));
}

// Anybody could sign with an empty one.
TEST_F(SimpleTokensTest, NeedASecret) {
  SimpleTokens without(process_.executor(), kLife);
  EXPECT_EQ(without.Issue({"root", 7}, 9).status().reason(), Reason::kAuthNotEnabled);
  EXPECT_FALSE(without.Read(Issue()));
}

TEST_F(SimpleTokensTest, EndAfterTheirLife) {
  const std::string token = Issue();
  process_.Wait(kLife - env::seconds(1));
  EXPECT_TRUE(tokens_.Read(token));
  process_.Wait(env::seconds(1));
  EXPECT_FALSE(tokens_.Read(token));
}

TEST_F(SimpleTokensTest, ClocksMayDifferByTheirLife) {
  const std::string token = Issue();
  process_.SetWallClock(-kLife / 2);
  EXPECT_TRUE(tokens_.Read(token));
  process_.SetWallClock(-kLife * 2);
  EXPECT_FALSE(tokens_.Read(token));
}

TEST_F(SimpleTokensTest, DamagedOnesAreInvalid) {
  const std::string token = Issue();
  ASSERT_TRUE(tokens_.Read(token));
  for (size_t i = 0; i < token.size(); ++i) {
    std::string damaged = token;
    damaged[i] = damaged[i] == 'A' ? 'B' : 'A';
    EXPECT_FALSE(tokens_.Read(damaged)) << i;
    EXPECT_FALSE(tokens_.Read(token.substr(0, i))) << i;
  }
  for (const std::string& other :
       {token + "A", token + "=", token + " ", " " + token, "a.b" + token,
        std::string("abcdefgh.12"), std::string(10'000, 'A')}) {
    EXPECT_FALSE(tokens_.Read(other)) << other;
  }
}

}  // namespace
}  // namespace cairn::auth::simple_tokens_test

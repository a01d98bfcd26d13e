#include "src/store/auth/login/token_cache.h"

#include <gtest/gtest.h>

#include <string>

namespace cairn::auth::token_cache_test {
namespace {

constexpr env::Duration kLife = env::seconds(10);

env::Time At(int64_t seconds) { return env::Time{env::seconds(seconds)}; }
Claims Renewed(const std::string& user) {
  return {.user = user, .since = 1, .valid_for = kLife, .renewed_by_use = true};
}

TEST(TokenCache, KnowsWhatWasAdded) {
  TokenCache cache(10);
  EXPECT_EQ(cache.Find("t1", At(0)), nullptr);
  cache.Add("t1", Renewed("a"), At(0));
  cache.Add("t2", Renewed("b"), At(0));
  ASSERT_NE(cache.Find("t1", At(0)), nullptr);
  EXPECT_EQ(cache.Find("t1", At(0))->claims.user, "a");
  EXPECT_EQ(cache.Find("t2", At(0))->claims.user, "b");
  EXPECT_EQ(cache.Find("t", At(0)), nullptr);
  EXPECT_EQ(cache.Find("t12", At(0)), nullptr);
  cache.Clear();
  EXPECT_EQ(cache.Find("t1", At(0)), nullptr);
}

TEST(TokenCache, UseRenewsSomeTokens) {
  TokenCache cache(10);
  cache.Add("simple", Renewed("a"), At(0));
  cache.Add("jwt", {.user = "a", .valid_for = kLife}, At(0));
  for (const int64_t second : {5, 9}) {
    EXPECT_NE(cache.Find("simple", At(second)), nullptr);
    EXPECT_NE(cache.Find("jwt", At(second)), nullptr);
  }
  EXPECT_EQ(cache.Find("jwt", At(10)), nullptr);
  EXPECT_NE(cache.Find("simple", At(18)), nullptr);
  EXPECT_EQ(cache.Find("simple", At(28)), nullptr);
}

TEST(TokenCache, ATokenStaysKnownUntilItMustHaveEnded) {
  TokenCache cache(10);
  cache.Add("jwt", {.user = "a", .valid_for = kLife, .known_for = 2 * kLife}, At(0));
  cache.Add("simple", Renewed("a"), At(0));
  cache.Add("x", Renewed("b"), At(29));
  EXPECT_EQ(cache.Find("jwt", At(29)), nullptr);
  EXPECT_TRUE(cache.Forget("jwt"));
  EXPECT_FALSE(cache.Forget("jwt"));
  cache.Add("jwt", {.user = "a", .valid_for = kLife, .known_for = 2 * kLife}, At(30));
  cache.Add("y", Renewed("b"), At(60));
  EXPECT_FALSE(cache.Forget("simple"));
  EXPECT_FALSE(cache.Forget("jwt"));
}

TEST(TokenCache, DropsWhatIsUsedLeast) {
  TokenCache cache(3);
  for (const std::string token : {"a", "b", "c"}) cache.Add(token, Renewed(token), At(0));
  EXPECT_NE(cache.Find("a", At(2)), nullptr);
  cache.Add("d", Renewed("d"), At(3));
  EXPECT_EQ(cache.size(), 3u);
  EXPECT_NE(cache.Find("a", At(3)), nullptr);
  EXPECT_EQ(cache.Find("b", At(3)), nullptr);
}

TEST(TokenCache, AUserWithManyTokensPushesOutOnlyItsOwn) {
  TokenCache cache(10);
  for (const std::string token : {"b1", "b2", "b3"}) cache.Add(token, Renewed("b"), At(0));
  for (int i = 0; i < 100; ++i) cache.Add("a" + std::to_string(i), Renewed("a"), At(1));
  EXPECT_EQ(cache.size(), 10u);
  EXPECT_NE(cache.Find("a93", At(3)), nullptr);
  EXPECT_EQ(cache.Find("a92", At(3)), nullptr);
  cache.Add("c1", Renewed("c"), At(3));
  EXPECT_NE(cache.Find("a93", At(3)), nullptr) << "its last use was later than that of the next";
  EXPECT_EQ(cache.Find("a94", At(3)), nullptr);
  for (const std::string token : {"b1", "b2", "b3", "c1"}) {
    EXPECT_NE(cache.Find(token, At(3)), nullptr) << token;
  }
}

TEST(TokenCache, ExpiredTokensDoNotPileUp) {
  TokenCache cache(1000);
  for (int i = 0; i < 100; ++i) cache.Add(std::to_string(i), Renewed("a"), At(0));
  for (int i = 100; i < 200; ++i) cache.Add(std::to_string(i), Renewed("a"), At(20));
  EXPECT_EQ(cache.size(), 100u);
}

}  // namespace
}  // namespace cairn::auth::token_cache_test

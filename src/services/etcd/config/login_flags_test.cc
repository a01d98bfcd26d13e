#include "src/services/etcd/config/login_flags.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/services/etcd/config/etcd_harness.h"

namespace cairn::config::login_flags_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

TEST(LoginFlags, SimpleTokensAreTheDefault) {
  const std::vector<std::vector<std::string>> lines{{}, {"--auth-token=simple"}, {"--auth-token="}};
  for (const std::vector<std::string>& arguments : lines) {
    const auto config = Read(arguments);
    EXPECT_FALSE(config.login.jwt);
    EXPECT_EQ(config.login.token_life, env::seconds(300));
    EXPECT_EQ(config.login.bcrypt_cost, 10);
    EXPECT_THAT(config.warnings, IsEmpty());
  }
}

TEST(LoginFlags, Jwt) {
  const auto config =
      Read({"--auth-token=jwt,pub-key=/a/p=1.pem,priv-key=/a/k,sign-method=PS384,ttl=1h"});
  ASSERT_TRUE(config.login.jwt);
  EXPECT_EQ(config.login.jwt->sign_method, "PS384");
  EXPECT_EQ(config.login.jwt->public_key_file, "/a/p=1.pem");
  EXPECT_EQ(config.login.jwt->private_key_file, "/a/k");
  EXPECT_EQ(config.login.jwt->life, std::chrono::hours(1));
  EXPECT_EQ(Read({"--auth-token=jwt,priv-key=k,sign-method=EdDSA"}).login.jwt->life,
            std::chrono::minutes(5));
}

TEST(LoginFlags, UnknownOptionsOnlyWarn) {
  EXPECT_THAT(Read({"--auth-token=jwt,priv-key=k,sign-method=RS256,x=y"}).warnings,
              ElementsAre(HasSubstr("\"x\" is unknown")));
  EXPECT_THAT(Read({"--auth-token=simple,ttl=5m"}).warnings,
              ElementsAre(HasSubstr("\"ttl\" is unknown")));
}

TEST(LoginFlags, ImpossibleOptionsAreRefused) {
  const std::string jwt = "--auth-token=jwt";
  EXPECT_THAT(ErrorOf(jwt), HasSubstr("sign-method is missing"));
  EXPECT_THAT(ErrorOf(jwt + ",sign-method=none,priv-key=k"), HasSubstr("\"none\""));
  EXPECT_THAT(ErrorOf(jwt + ",sign-method=RS256"), HasSubstr("there is no key"));
  EXPECT_THAT(ErrorOf(jwt + ",sign-method"), HasSubstr("name=value"));
  EXPECT_THAT(ErrorOf(jwt + ",ttl=1m,ttl=2m"), HasSubstr("given twice"));
  for (const std::string life : {"5", "0s", "-5m", "1ms", "x"}) {
    EXPECT_THAT(ErrorOf(jwt + ",sign-method=RS256,priv-key=k,ttl=" + life),
                HasSubstr("such as 5m"));
  }
  EXPECT_THAT(ErrorOf("--auth-token=JWT"), HasSubstr("give simple or jwt"));
  EXPECT_THAT(ErrorOf("--auth-token-ttl=-1"), HasSubstr("out of range"));
}

TEST(LoginFlags, ZeroMeansTheDefault) {
  EXPECT_EQ(Read({"--auth-token-ttl=0"}).login.token_life, env::seconds(300));
  EXPECT_EQ(Read({"--auth-token-ttl=7"}).login.token_life, env::seconds(7));
}

TEST(LoginFlags, ImpossibleCostsAreChanged) {
  const auto cost = [](const std::string& given) {
    const auto config = Read({"--bcrypt-cost=" + given});
    return std::pair(config.login.bcrypt_cost, config.warnings.size());
  };
  EXPECT_EQ(cost("4"), std::pair(4, size_t{0}));
  EXPECT_EQ(cost("16"), std::pair(16, size_t{0}));
  EXPECT_EQ(cost("31"), std::pair(16, size_t{1}));
  EXPECT_EQ(cost("3"), std::pair(10, size_t{1}));
  EXPECT_EQ(cost("32"), std::pair(10, size_t{1}));
}

}  // namespace
}  // namespace cairn::config::login_flags_test

#include "src/store/auth/login/passwords.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/store/auth/login/test_process.h"

namespace cairn::auth::passwords_test {
namespace {

using ::testing::HasSubstr;

class PasswordsTest : public ::testing::Test {
 protected:
  PasswordsTest() {
    passwords_ = std::make_unique<Passwords>(
        process_.executor(),
        PasswordOptions{.bcrypt_cost = kLeastBcryptCost, .most_waiting_per_user = 4});
  }

  std::string MakeHash(std::string_view password) {
    std::string hash;
    passwords_->Hash(password, [&](Result<std::string> made) { hash = *made; });
    process_.Wait(env::seconds(1));
    return hash;
  }
  // Writes the answer to answers_[result], in order of arrival.
  void Ask(const Caller& user, std::string_view hash, std::string_view password) {
    passwords_->Check(user, hash, password, [this, name = user.name](const Status& status) {
      answers_.push_back(name + (status.ok()                                 ? " right"
                                 : status.reason() == Reason::kAuthFailed    ? " wrong"
                                 : status.code() == StatusCode::kUnavailable ? " busy"
                                                                             : " error"));
    });
  }
  std::vector<std::string> Answers() {
    process_.Wait(env::seconds(1));
    return std::exchange(answers_, {});
  }
  static std::vector<std::string> Times(size_t n, const std::string& answer) {
    return std::vector<std::string>(n, answer);
  }

  std::unique_ptr<Passwords> passwords_;  // ends with its process, so before process_
  std::vector<std::string> answers_;
  TestProcess process_{[this] { passwords_.reset(); }};
};

constexpr char kWrong[] = "wrong";

TEST_F(PasswordsTest, RightAndWrong) {
  const std::string hash = MakeHash("secret");
  Ask({"a", 1}, hash, "secret");
  EXPECT_EQ(Answers(), Times(1, "a right"));
  Ask({"a", 1}, hash, kWrong);
  EXPECT_EQ(Answers(), Times(1, "a wrong"));
  Ask({"a", 2}, "no hash", "secret");
  EXPECT_EQ(Answers(), Times(1, "a wrong"));
}

TEST_F(PasswordsTest, EveryHashHasItsSalt) { EXPECT_NE(MakeHash("secret"), MakeHash("secret")); }

TEST_F(PasswordsTest, RefusesNewPasswordsThatItWouldCut) {
  passwords_->Hash(std::string(73, 'a'), [](const Result<std::string>& hash) {
    EXPECT_EQ(hash.status().code(), StatusCode::kInvalidArgument);
    EXPECT_THAT(hash.status().message(), HasSubstr("72 bytes"));
  });
}

TEST_F(PasswordsTest, ManyLoginsOfOneUserCostOneHash) {
  const std::string hash = MakeHash("secret");
  const uint64_t before = passwords_->hashes();
  for (int i = 0; i < 1000; ++i) Ask({"a", 1}, hash, "secret");
  EXPECT_EQ(Answers(), Times(1000, "a right"));
  for (int i = 0; i < 1000; ++i) Ask({"a", 1}, hash, "secret");
  EXPECT_EQ(answers_.size(), 1000u);  // at once
  EXPECT_EQ(passwords_->hashes(), before + 1);
}

TEST_F(PasswordsTest, WrongPasswordsAlwaysCostAHash) {
  const std::string hash = MakeHash("secret");
  const uint64_t before = passwords_->hashes();
  for (int i = 0; i < 3; ++i) {
    Ask({"a", 1}, hash, kWrong);
    EXPECT_EQ(Answers(), Times(1, "a wrong"));
  }
  EXPECT_EQ(passwords_->hashes(), before + 3);
}

TEST_F(PasswordsTest, RestsAfterAWrongPasswordThreeTimesAsLongAsTheHashTook) {
  const std::string hash = MakeHash("secret");
  const auto now = [this] { return process_.executor().Now(); };
  for (int i = 0; i < 20; ++i) {  // how long a hash takes is random
    const env::Time asked = now();
    std::vector<env::Time> answered;
    for (const char* password : {"wrong 1", "wrong 2"}) {
      passwords_->Check({"a", 1}, hash, password,
                        [&](const Status&) { answered.push_back(now()); });
    }
    process_.Wait(env::seconds(1));
    ASSERT_EQ(answered.size(), 2u);
    EXPECT_GE(answered[1] - answered[0], 3 * (answered[0] - asked));
  }
}

TEST_F(PasswordsTest, ForgetsAfterSomeMinutesAndWithThePassword) {
  const std::string hash = MakeHash("secret");
  const auto costs = [&](const Caller& user) {
    const uint64_t before = passwords_->hashes();
    Ask(user, hash, "secret");
    EXPECT_EQ(Answers(), Times(1, "a right"));
    return passwords_->hashes() > before;
  };
  EXPECT_TRUE(costs({"a", 1}));
  process_.Wait(std::chrono::minutes(9));
  EXPECT_FALSE(costs({"a", 1}));
  process_.Wait(std::chrono::minutes(9));
  EXPECT_FALSE(costs({"a", 1}));
  process_.Wait(std::chrono::minutes(10));
  EXPECT_TRUE(costs({"a", 1}));
  EXPECT_TRUE(costs({"a", 2}));
}

TEST_F(PasswordsTest, AFullLineRefusesAtOnce) {
  const std::string hash = MakeHash("secret");
  for (int i = 0; i < 10; ++i) Ask({"a", 1}, hash, "wrong " + std::to_string(i));
  EXPECT_EQ(answers_, Times(5, "a busy"));  // one is being hashed, and four wait
  answers_.clear();
  // The same password needs no further place.
  Ask({"a", 1}, hash, "wrong 3");
  EXPECT_EQ(Answers(), Times(6, "a wrong"));
}

// Somebody tries passwords of one user, as fast as the member lets him.
TEST_F(PasswordsTest, AFloodForOneUserDoesNotKeepOutOthers) {
  const std::string hash = MakeHash("secret");
  Ask({"known", 1}, hash, "secret");
  EXPECT_EQ(Answers(), Times(1, "known right"));

  for (int i = 0; i < 100; ++i) Ask({"known", 1}, hash, "wrong " + std::to_string(i));
  EXPECT_EQ(std::exchange(answers_, {}), Times(95, "known busy"));
  // Whoever logged in lately does not wait, even as the user under attack.
  Ask({"known", 1}, hash, "secret");
  EXPECT_EQ(std::exchange(answers_, {}), Times(1, "known right"));
  // Another user waits for the running hash only, and for the rest after it.
  Ask({"other", 1}, hash, "secret");
  const std::vector<std::string> answers = Answers();
  ASSERT_EQ(answers.size(), 6u);
  EXPECT_EQ(answers[0], "known wrong");
  EXPECT_EQ(answers[1], "other right");
}

}  // namespace
}  // namespace cairn::auth::passwords_test

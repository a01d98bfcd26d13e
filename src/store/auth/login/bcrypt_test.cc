#include "src/store/auth/login/bcrypt.h"

#include <gtest/gtest.h>

#include <string>

namespace cairn::auth::bcrypt_test {
namespace {

constexpr std::string_view kSalt5 = "$2a$05$/OK.fbVrR/bpIqNJ5ianF.";

bool IsRight(std::string_view password, std::string_view hash) {
  return Bcrypt(password, hash) == hash;
}

TEST(Bcrypt, KnowsHashesThatGoMade) {
  // From the tests of golang.org/x/crypto/bcrypt.
  EXPECT_TRUE(IsRight("allmine", "$2a$10$XajjQvNhvvRt5GSeFk1xFeyqRrsxkhBkUiQeg0dt.wU1qD4aFDcga"));
  EXPECT_FALSE(IsRight("allmine ", "$2a$10$XajjQvNhvvRt5GSeFk1xFeyqRrsxkhBkUiQeg0dt.wU1qD4aFDcga"));
}

// libxcrypt itself gives this password another hash with "$2a$" than with "$2b$". Go does not.
TEST(Bcrypt, ThePrefixDoesNotChangeTheHash) {
  const std::string password =
      "\xff\xa3"
      "34"
      "\xff\xff\xff\xa3"
      "345";
  const std::string as_2a = Bcrypt(password, kSalt5);
  std::string as_2b = Bcrypt(password, "$2b" + std::string(kSalt5.substr(3)));
  EXPECT_EQ(as_2b, "$2b$05$/OK.fbVrR/bpIqNJ5ianF.o./n25XVfn6oAPaUvHe.Csk4zRfsYPi");
  as_2b[2] = 'a';
  EXPECT_EQ(as_2a, as_2b);
}

TEST(Bcrypt, HashesNewPasswords) {
  constexpr char kSalt[kSaltBytes + 1] = "0123456789abcdef";
  const std::string setting =
      NewBcryptSetting(kLeastBcryptCost, std::span<const char, kSaltBytes>(kSalt, kSaltBytes));
  const std::string hash = Bcrypt("secret", setting);
  EXPECT_TRUE(hash.starts_with("$2b$04$")) << hash;
  EXPECT_EQ(hash.size(), 60u);
  EXPECT_TRUE(IsRight("secret", hash));
  EXPECT_FALSE(IsRight("Secret", hash));
}

TEST(Bcrypt, LongPasswordsAreCutWhereTheyAreComparedOnly) {
  const std::string longest(kMostPasswordBytes, 'a');
  EXPECT_TRUE(CheckNewPassword(longest).ok());
  EXPECT_FALSE(CheckNewPassword(longest + "b").ok());
  EXPECT_FALSE(CheckNewPassword(std::string("a\0b", 3)).ok());
  const std::string hash = Bcrypt(longest, kSalt5);
  EXPECT_TRUE(IsRight(longest + "b", hash));
  EXPECT_TRUE(IsRight(longest + std::string(1000, 'b'), hash));
  EXPECT_FALSE(IsRight(longest.substr(1), hash));
}

TEST(Bcrypt, AZeroByteDoesNotEndAPassword) {
  const std::string hash = Bcrypt("a", kSalt5);
  EXPECT_TRUE(IsRight("a", hash));
  EXPECT_EQ(Bcrypt(std::string("a\0b", 3), hash), "");
}

TEST(Bcrypt, TakesOnlyWhatItCanCompute) {
  const std::string salt = "$/OK.fbVrR/bpIqNJ5ianF.";
  const std::string settings[] = {"",
                                  "x",
                                  "$2b$03" + salt,
                                  "$2b$17" + salt,
                                  "$2b$31" + salt,
                                  "$2b$1x" + salt,
                                  "$1$05" + salt,
                                  "$2b$05$/OK.fbVrR",
                                  "$6$rounds=1000$/OK.fbVrR/bpIqNJ5ian",
                                  "$2b$05$/OK.fbVrR/bpIqNJ5:anF."};
  for (const std::string& setting : settings) EXPECT_EQ(Bcrypt("a", setting), "") << setting;
}

}  // namespace
}  // namespace cairn::auth::bcrypt_test

#include "src/services/zookeeper/config/zookeeper_harness.h"

namespace cairn::config::jaas_test {
namespace {

// "NAME=PASSWORD ...", or the error.
std::string UsersOf(const std::string& text, const std::string& section = "Server") {
  const Result<Made> config =
      Make({"--zookeeper-jaas-file=j", "--zookeeper-jaas-section=" + section}, {{"j", text}});
  if (!config.ok()) return config.status().message();
  std::string users;
  for (const auto& [name, password] : config->zookeeper.options.sasl_users) {
    users += name + "=" + password + " ";
  }
  return users;
}

std::string InServer(const std::string& options) {
  return "Server { a.DigestLoginModule required\n" + options + "\n;};";
}

TEST(Jaas, MayBeginWithAByteOrderMark) {
  EXPECT_EQ(UsersOf("\xEF\xBB\xBF" + InServer("user_a=b")), "a=b ");
}

TEST(Jaas, UsersComeFromOneSection) {
  const std::string text = R"(Client { Module required user_c="x" password="${p}"; };
    Own { Module optional user_o="x"; }; "Server"{ A REQUIRED user_a=x; B "optional" user_b=y; };)";
  EXPECT_EQ(UsersOf(text), "a=x b=y ");
  EXPECT_EQ(UsersOf(text, "Own"), "o=x ");
  ExpectIn(UsersOf(text, "own"), "capitals matter");
}

TEST(Jaas, PasswordsAreThoseThatJavaReads) {
  // clang-format off
  const Files users{
      {R"(user_a = "p\"//;{" user_b=pl-ai.n9$*)", R"(a=p"//;{ b=pl-ai.n9$* )"},
      {R"(user_a="\t\\\q\101\374\477")", "a=\t\\qA\xC3\xBC'7 "},
      {R"(user_a=x /* user_b=y */ User_c=z // user_d=y)", "a=x "},
      {R"(user_a=cut/off user_b=y)", "a=cut "},
      {R"(user_a="open)", "a=open "},
      {R"("user_a@b"="${" user_c=old user_c="")", "a@b=${ c= "}};
  // clang-format on
  for (const auto& [options, expected] : users) EXPECT_EQ(UsersOf(InServer(options)), expected);
}

TEST(Jaas, WhatJavaRefusesOrReplacesIsNoPassword) {
  for (const std::string options :
       {R"(user_a="secret${x}")", R"(# user_a="secret")", "user_a='secret'", "user_a=1secret",
        "user_a=secret!", R"(user_a="secret",user_b="x")", R"(user_a@b="secret")", "user_a=;",
        R"(user_a="x"; user_b="secret")"}) {
    const std::string error = UsersOf(InServer(options));
    ExpectIn(error, "--zookeeper-jaas-file: j, line 2: ");
    EXPECT_EQ(error.find("secret"), std::string::npos) << error;
  }
  const std::string sound = InServer("user_a=b");
  for (const std::string& text : {sound + sound, "Server { M user_a=b; };" + std::string()}) {
    ExpectIn(UsersOf(text), "j, line ");
  }
  for (size_t size = 0; size < sound.size(); ++size) {
    ExpectIn(UsersOf(sound.substr(0, size)), "--zookeeper-jaas-file: ");
  }
}

}  // namespace
}  // namespace cairn::config::jaas_test

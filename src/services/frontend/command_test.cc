#include "src/services/frontend/command.h"

#include <gmock/gmock.h>

#include <fstream>

#include "src/base/text.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/client/output.h"

namespace cairn::frontend::command_test {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;

class CommandTest : public ::testing::Test {
 protected:
  Result<Invocation> Read(std::string_view line) {
    const std::vector<std::string_view> words = Split(line, ' ');
    arguments_.assign(words.begin(), words.end());
    return Parse(command_, arguments_, environment_);
  }
  std::string ErrorOf(std::string_view line) { return Read(line).status().message(); }

  Command command_ = {"queue",
                      Task::kData,
                      "",
                      "",
                      {{"create|add", "NAME...", ""},
                       {"ls", "[NAME]", ""},
                       {"pause", "NAME on|off", ""},
                       {"rm", "--reason=TEXT NAME", ""}},
                      {{"create", {{"size|s", "N", "", "9"}, {"durable", "", ""}}},
                       {"rm", {{"reason", "TEXT", "why"}}},
                       client::ConnectionFlags()}};
  std::vector<std::string> arguments_, environment_;
};

TEST_F(CommandTest, FlagsHaveManyFormsAndPlaces) {
  for (const char* line : {"create a --size=5", "--size 5 add a", "create -size 5 a",
                           "create a -s5", "create a -s 4 -s=5"}) {
    const Result<Invocation> call = Read(line);
    ASSERT_TRUE(call.ok()) << call.status();
    EXPECT_TRUE(call->Is("create") && call->Get("size") == "5") << line;
    EXPECT_THAT(call->operands, ElementsAre("a"));
  }
  EXPECT_EQ(Read("create a")->Get("size"), "9");
  EXPECT_TRUE(Read("create --durable a")->On("durable"));
  EXPECT_FALSE(Read("create --durable --durable=no a")->On("durable"));
  EXPECT_TRUE(Read("list")->Is("ls") && Read("delete a --reason=b")->Is("rm"));
}

TEST_F(CommandTest, ErrorsNameTheMistake) {
  EXPECT_THAT(ErrorOf("make a"), HasSubstr("needs a verb: create, ls, pause, rm"));
  EXPECT_THAT(ErrorOf("create"), HasSubstr("needs NAME..."));
  EXPECT_THAT(ErrorOf("ls a b"), HasSubstr("\"b\" is one word too many"));
  EXPECT_THAT(ErrorOf("pause a now"), HasSubstr("needs NAME on|off"));
  EXPECT_THAT(ErrorOf("rm a"), HasSubstr("--reason is missing"));
  EXPECT_THAT(ErrorOf("ls --durable"), HasSubstr("`cairn queue ls` has no flag \"--durable\""));
  EXPECT_THAT(ErrorOf("create a --durable=maybe"), HasSubstr("true or false"));
  EXPECT_THAT(ErrorOf("ls --pasword=secret"), Not(HasSubstr("secret")));
}

TEST_F(CommandTest, AVariableThatIsNotSetIsNoticed) {
  for (const char* line : {"create a --size", "create a --size=", "create a --size --durable"})
    EXPECT_THAT(ErrorOf(line), HasSubstr("--size needs a value"));
  EXPECT_TRUE(Read("ls --cacert= --password --durable").ok()) << "etcdctl allows it";
}

// Wrappers append the flags for the connection to whatever they are given.
TEST_F(CommandTest, TwoDashesEndAllFlagsButThoseOfEtcdctl) {
  const Result<Invocation> call = Read("create - -- --durable --endpoints=a:1");
  EXPECT_THAT(call->operands, ElementsAre("-", "--durable"));
  EXPECT_EQ(call->Get("endpoints"), "a:1");
}

TEST_F(CommandTest, BeforeAProgramAVerbIsAName) {
  command_.verbs.push_back({"", "NAME -- PROGRAM", ""});
  const Result<Invocation> call = Read("ls -- cat --user=a");
  EXPECT_THAT(call->operands, ElementsAre("ls"));
  EXPECT_THAT(call->program, ElementsAre("cat", "--user=a"));
  EXPECT_TRUE(Read("ls")->Is("ls"));
  EXPECT_THAT(ErrorOf("a cat"), HasSubstr("after \" -- \""));
}

TEST_F(CommandTest, FlagsForTheConnectionWinOverVariables) {
  environment_ = {"ETCDCTL_USER=bob:x", "ETCDCTL_CACERT=ca.pem", "ETCDCTL_DIAL_TIMEOUT=7s",
                  "ETCDCTL_COMMAND_TIMEOUT="};
  const auto options = client::ReadOptions(*Read("ls --user ann:a:b --endpoints=a:1,http://b:2"));
  ASSERT_TRUE(options.ok()) << options.status();
  EXPECT_EQ(options->user + " " + options->password, "ann a:b");
  EXPECT_THAT(TextsOf(options->endpoints), ElementsAre("https://a:1", "http://b:2"));
  EXPECT_EQ(options->dial_timeout, env::seconds(7));
  EXPECT_EQ(options->command_timeout, env::seconds(5));
}

TEST_F(CommandTest, MistakesInTheConnectionAreRefused) {
  for (const std::string flag : {"--cert=c.pem", "--endpoints=", "--endpoints=ftp://a:1",
                                 "--dial-timeout=5", "--password-file=/none"}) {
    EXPECT_FALSE(client::ReadOptions(*Read("ls " + flag)).ok()) << flag;
  }
}

TEST_F(CommandTest, APasswordComesFromAFlagOrAFileOrAVariable) {
  const std::string file = ::testing::TempDir() + "/command_test.password";
  std::ofstream(file) << "filed\r\nmore\n";
  environment_ = {"ETCDCTL_USER=ann", "ETCDCTL_PASSWORD=set"};
  const auto password = [this](const std::string& line) {
    return client::ReadOptions(*Read(line))->password;
  };
  EXPECT_EQ(password("ls"), "set");
  EXPECT_EQ(password("ls --password-file=" + file), "filed");
  EXPECT_EQ(password("ls --password=typed --password-file=" + file), "filed");
  EXPECT_EQ(password("ls --password-file=" + file + " --password=typed"), "typed");
}

TEST(Listing, PeopleGetUnitsAndProgramsNumbers) {
  client::Listing list({"NAME", "DATA-SIZE", "QUOTA"});
  list.Add({std::string("a"), client::SizeCell(1 << 20), client::QuotaCell(0)});
  EXPECT_EQ(list.Table(), "NAME  DATA-SIZE  QUOTA\na     1 MiB      none\n");
  EXPECT_EQ(client::JsonList("all", list.objects()),
            "{\"all\":[{\"name\":\"a\",\"data_size\":1048576,\"quota\":null}]}\n");
}

}  // namespace cairn::frontend::command_test

#include "src/services/frontend/config/flags.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <string>
#include <vector>

#include "src/base/text.h"
#include "src/env/posix/file.h"
#include "src/program/cli/command_line.h"
#include "src/program/cli/services.h"
#include "src/services/frontend/config/values.h"

namespace cairn::config::flags_test {
namespace {

using cli::AllFlags;
using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;

using Strings = std::vector<std::string>;

FlagValues Read(const Strings& arguments, const Strings& environment = {}) {
  auto values = ReadFlags(AllFlags(), arguments, environment);
  EXPECT_TRUE(values.ok()) << values.status();
  return values.ok() ? *values : FlagValues();
}

std::string ErrorOf(const Strings& arguments, const Strings& environment = {}) {
  auto values = ReadFlags(AllFlags(), arguments, environment);
  if (values.ok()) {
    EXPECT_FALSE(values->doubts.empty());
    return values->doubts.empty() ? "" : values->doubts.front();
  }
  EXPECT_EQ(values.status().code(), StatusCode::kInvalidArgument);
  EXPECT_THAT(values.status().message(), Not(HasSubstr("\n"))) << "an error is one line";
  return values.status().message();
}

TEST(Flags, ValueAfterEqualsOrAsNextArgumentWithOneDashOrTwo) {
  EXPECT_EQ(Read({"--name=a"}).Get("name"), "a");
  EXPECT_EQ(Read({"--name", "a"}).Get("name"), "a");
  EXPECT_EQ(Read({"-name=a"}).Get("name"), "a");
  EXPECT_EQ(Read({"-name", "a"}).Get("name"), "a");
  EXPECT_EQ(Read({"--name="}).Get("name"), "");
  EXPECT_EQ(Read({"--initial-cluster=a=http://b:1"}).Get("initial-cluster"), "a=http://b:1");
}

TEST(Flags, ANextArgumentIsTheValueEvenIfItLooksLikeAFlag) {
  EXPECT_EQ(Read({"--name", "--pre-vote"}).Get("name"), "--pre-vote");
}

TEST(Flags, BooleansNeverTakeTheNextArgument) {
  EXPECT_EQ(Read({"--pre-vote"}).Get("pre-vote"), "true");
  EXPECT_EQ(Read({"--pre-vote=false"}).Get("pre-vote"), "false");
  EXPECT_THAT(ErrorOf({"--pre-vote", "false"}), HasSubstr("\"false\" is not a flag"));
  EXPECT_THAT(ErrorOf({"--pre-vote=maybe"}), HasSubstr("true or false"));
}

TEST(Flags, TheLastValueWins) { EXPECT_EQ(Read({"--name=a", "--name", "b"}).Get("name"), "b"); }

TEST(Flags, DefaultsWhereNothingIsGiven) {
  const FlagValues values = Read({});
  EXPECT_EQ(values.Get("name"), "default");
  EXPECT_EQ(values.Get("election-timeout"), "1000");
  EXPECT_FALSE(values.Given("name"));
  EXPECT_THAT(values.warnings, IsEmpty());
}

std::string ServerHelp() {
  env::posix::PosixFileSystem files;
  return cli::ReadCommandLine(Strings{"cairn", "help", "server"}, {}, files)->text;
}

// Where omitting a flag differs from every value of it, the help must not name a default.
TEST(Flags, TheHelpShowsTheDefaultsThatAreOurs) {
  const std::string help = ServerHelp();
  EXPECT_THAT(help, HasSubstr("  --election-timeout=1000\n"));
  for (const char* flag : {"cors", "snapshot-count", "snapshot-catchup-entries"}) {
    EXPECT_THAT(help, HasSubstr(std::string("  --") + flag + "\n"));
  }
}

TEST(Flags, TheHelpHasEveryFlagAndFitsATerminal) {
  const std::string help = ServerHelp();
  size_t flags = 0;
  for (const std::string_view line : Split(help, '\n')) {
    EXPECT_LE(line.size(), 80u) << line;
    if (line.starts_with("  --")) ++flags;
  }
  EXPECT_EQ(flags, AllFlags().all().size());
}

TEST(Flags, HelpAndVersion) {
  EXPECT_TRUE(Read({"--help"}).help);
  EXPECT_TRUE(Read({"-h"}).help);
  EXPECT_TRUE(Read({"--version"}).version);
}

TEST(Flags, ErrorsSayWhatIsWrong) {
  EXPECT_THAT(ErrorOf({"--nonsense=1"}), HasSubstr("unknown flag \"--nonsense=1\""));
  EXPECT_THAT(ErrorOf({"--name"}), HasSubstr("--name needs a value"));
  EXPECT_THAT(ErrorOf({"start"}), HasSubstr("\"start\" is not a flag"));
  EXPECT_THAT(ErrorOf({"--heartbeat-interval=10x"}), HasSubstr("whole number"));
  EXPECT_THAT(ErrorOf({"--grpc-keepalive-timeout=20"}), HasSubstr("duration"));
}

TEST(Flags, TheEnvironmentFillsInAndFlagsWin) {
  EXPECT_EQ(Read({}, {"ETCD_NAME=a", "PATH=/bin"}).Get("name"), "a");
  EXPECT_EQ(Read({}, {"ETCD_INITIAL_CLUSTER=a=http://b:1"}).Get("initial-cluster"), "a=http://b:1");
  const FlagValues both = Read({"--name=b"}, {"ETCD_NAME=a"});
  EXPECT_EQ(both.Get("name"), "b");
  EXPECT_THAT(both.warnings, ElementsAre(HasSubstr("ETCD_NAME is ignored")));
  EXPECT_FALSE(Read({}, {"ETCD_NAME="}).Given("name"));
  EXPECT_THAT(ErrorOf({}, {"ETCD_ELECTION_TIMEOUT=soon"}), HasSubstr("ETCD_ELECTION_TIMEOUT"));
}

TEST(Flags, AnUnknownVariableOnlyWarns) {
  EXPECT_THAT(Read({}, {"ETCD_SERVICE_HOST=10.0.0.1"}).warnings,
              ElementsAre(HasSubstr("ETCD_SERVICE_HOST is unknown")));
}

TEST(Flags, WithoutEffectMeansOneWarning) {
  EXPECT_THAT(Read({"--max-snapshots=6", "--max-snapshots=7"}).warnings,
              ElementsAre(HasSubstr("--max-snapshots has no effect")));
  EXPECT_THAT(Read({}, {"ETCD_UNSAFE_NO_FSYNC=true"}).warnings,
              ElementsAre(HasSubstr("--unsafe-no-fsync has no effect")));
}

TEST(Flags, EveryFlagIsTakenInEveryForm) {
  for (const FlagSpec& flag : AllFlags().all()) {
    const std::string name(flag.name);
    const bool number = flag.kind == FlagKind::kInteger;
    const std::string value(number && flag.fallback.empty() ? "1" : flag.fallback);
    EXPECT_TRUE(Read({"--" + name + "=" + value}).Given(name)) << name;
    EXPECT_TRUE(Read({"-" + name + "=" + value}).Given(name)) << name;
    EXPECT_FALSE(flag.help.empty()) << name;
    if (!value.empty()) {
      EXPECT_TRUE(Read({}, {EnvironmentName(name) + "=" + value}).Given(name)) << name;
    }
    if (flag.topic == FlagTopic::kNoEffect) {
      EXPECT_EQ(Read({"--" + name + "=" + value}).warnings.size(), 1u) << name;
    }
  }
}

FlagValues ReadYaml(const std::string& text) {
  auto values = ReadConfigFile(AllFlags(), text, "f.yml");
  EXPECT_TRUE(values.ok()) << values.status();
  return values.ok() ? *values : FlagValues();
}

TEST(Flags, ListsFromTemplates) {
  EXPECT_EQ(Read({"--log-outputs= stderr, ,/x,stderr,"}).Get("log-outputs"), "stderr,/x");
  EXPECT_EQ(Read({"--log-outputs=,"}).Get("log-outputs"), "");
}

// The file was saved by Windows, or read by a tool that leaves the quotes.
TEST(Flags, FilesForTheEnvironment) {
  const FlagValues windows = Read({}, {"ETCD_NAME=m1\r", "ETCD_ELECTION_TIMEOUT=2000\r"});
  EXPECT_EQ(windows.Get("name"), "m1");
  EXPECT_EQ(windows.Get("election-timeout"), "2000");
  EXPECT_THAT(windows.warnings, IsEmpty());
  const FlagValues quoted = Read({"--name='m1'"}, {"ETCD_DATA_DIR=\"/d\""});
  EXPECT_EQ(quoted.Get("name"), "m1");
  EXPECT_EQ(quoted.Get("data-dir"), "/d");
  EXPECT_THAT(quoted.warnings, ElementsAre(HasSubstr("--name"), HasSubstr("ETCD_DATA_DIR")));
}

TEST(Flags, TextIsUtf8AndPathsAreAnyBytes) {
  EXPECT_THAT(ErrorOf({"--name=caf\xe9"}), HasSubstr("--name is not UTF-8"));
  EXPECT_EQ(Read({"--name=caf\xc3\xa9"}).Get("name"), "caf\xc3\xa9");
  const FlagValues paths = Read({"--data-dir=/caf\xe9", "--log-outputs=/caf\xe9"});
  EXPECT_EQ(paths.Get("data-dir"), "/caf\xe9");
  EXPECT_THAT(paths.doubts, IsEmpty());
}

TEST(ConfigFile, KeysAreFlags) {
  const FlagValues values = ReadYaml(
      "name: 'm1'\ndata-dir: /d\nelection-timeout: 2000\npre-vote: false\n"
      "log-outputs: [stderr, /tmp/x]\ngrpc-keepalive-min-time: 5000000000\nwal-dir:\n");
  EXPECT_EQ(values.Get("name"), "m1");
  EXPECT_EQ(values.Get("election-timeout"), "2000");
  EXPECT_EQ(values.Get("pre-vote"), "false");
  EXPECT_EQ(values.Get("log-outputs"), "stderr,/tmp/x");
  EXPECT_EQ(ParseDuration(values.Get("grpc-keepalive-min-time")), env::Duration(env::seconds(5)));
  EXPECT_FALSE(values.Given("wal-dir"));
  EXPECT_THAT(values.warnings, IsEmpty());
}

TEST(ConfigFile, AStrayCommaIsNamed) {
  EXPECT_THAT(ReadConfigFile(AllFlags(), "\n, name: m1", "f.yml").status().message(),
              AllOf(HasSubstr("f.yml, line 2, column 1"), HasSubstr("comma")));
  const FlagValues values = ReadConfigFile(AllFlags(), "{name: m1},", "f.yml").value();
  EXPECT_EQ(values.Get("name"), "m1");
  EXPECT_THAT(values.doubts, ElementsAre(HasSubstr("line 1, column 11")));
}

TEST(ConfigFile, SecuritySectionsAreFlagsToo) {
  const FlagValues values = ReadYaml(
      "client-transport-security: {cert-file: c, crl-file: r, client-cert-auth: false}\n"
      "peer-transport-security: {auto-tls: true, allowed-cn: x}\n");
  EXPECT_EQ(values.Get("cert-file"), "c");
  EXPECT_EQ(values.Get("client-crl-file"), "r");
  EXPECT_EQ(values.Get("client-cert-auth"), "false");
  EXPECT_EQ(values.Get("peer-auto-tls"), "true");
  EXPECT_EQ(values.Get("peer-cert-allowed-cn"), "x");
}

// These lines come from etcd's example file, on which many files are based.
TEST(ConfigFile, RestrictionsOfTlsDoNotRequestIt) {
  const FlagValues values = ReadYaml(
      "client-transport-security: {cert-file: , client-cert-auth: false}\n"
      "cipher-suites: [\n  TLS_A,\n  TLS_B\n]\ntls-min-version: 'TLS1.2'\n"
      "tls-max-version: 'TLS1.3'\ninitial-cluster:\ndiscovery-fallback: 'proxy'\n");
  EXPECT_EQ(values.Get("cipher-suites"), "TLS_A,TLS_B");
}

std::string YamlErrorOf(const std::string& text) {
  auto values = ReadConfigFile(AllFlags(), text, "f.yml");
  if (!values.ok()) return values.status().message();
  EXPECT_FALSE(values->doubts.empty()) << text;
  return values->doubts.empty() ? "" : values->doubts.front();
}

TEST(ConfigFile, AsPeopleAndHelmWriteIt) {
  const FlagValues values = ReadYaml(
      "Name: 'm1'\ndata_dir: /d\npre-vote: no\nstrict-reconfig-check: On\nenable-pprof: yes\n"
      "quota-backend-bytes: 8.589934592e+09\nelection-timeout: '2000'\n"
      "initial-cluster: >-\n  m1=http://a:1,\n  m2=http://b:1,\n");
  EXPECT_EQ(values.Get("name"), "m1");
  EXPECT_EQ(values.Get("data-dir"), "/d");
  EXPECT_EQ(values.Get("pre-vote"), "false");
  EXPECT_EQ(values.Get("strict-reconfig-check"), "true");
  EXPECT_EQ(values.Get("quota-backend-bytes"), "8589934592");
  EXPECT_EQ(values.Get("election-timeout"), "2000");
  EXPECT_EQ(values.Get("initial-cluster"), "m1=http://a:1,m2=http://b:1");
  const FlagValues merged =
      ReadYaml("defaults: &d {name: m0, log-level: warn}\n<<: *d\nname: m1\n");
  EXPECT_EQ(merged.Get("name"), "m1");
  EXPECT_EQ(merged.Get("log-level"), "warn");
}

TEST(ConfigFile, AsEditorsSaveIt) {
  const std::string text = "name: m1\ndata-dir: /caf\xc3\xa9\n";
  const auto with_ends = [&](const std::string& end) {
    std::string changed;
    for (const char c : text) changed += c == '\n' ? end : std::string(1, c);
    return changed;
  };
  std::string wide;
  for (const char16_t c : std::u16string(u"name: m1\ndata-dir: /caf\u00e9\n")) {
    wide += static_cast<char>(c & 0xff);
    wide += static_cast<char>(c >> 8);
  }
  for (const std::string& form : {text, "\xef\xbb\xbf" + text, with_ends("\r\n"), with_ends("\r"),
                                  "\xff\xfe" + wide, wide, "---\n" + text + "...\n"}) {
    const FlagValues values = ReadYaml(form);
    EXPECT_EQ(values.Get("name"), "m1") << form;
    EXPECT_EQ(values.Get("data-dir"), "/caf\xc3\xa9") << form;
  }
  EXPECT_EQ(ReadYaml("name:\xc2\xa0m1").Get("name"), "m1") << "copied from a web page";
  EXPECT_THAT(YamlErrorOf("x: 1\nname: caf\xe9\n"),
              AllOf(HasSubstr("f.yml, line 2: name"), HasSubstr("save the file as UTF-8")));
}

// yaml-cpp silently misreads each of them, or does not say where the mistake is.
TEST(ConfigFile, MistakesAreFoundAndPlaced) {
  EXPECT_THAT(YamlErrorOf("name: m1\nclient-transport-security:\n\tcert-file:\n"),
              HasSubstr("f.yml, line 3: the line begins with a tab"));
  EXPECT_THAT(YamlErrorOf(" name: m1\ndata-dir: d\n"),
              AllOf(HasSubstr("line 2"), HasSubstr("indent all keys alike")));
  EXPECT_THAT(YamlErrorOf("name: 'm1\ndata-dir: d\n"),
              AllOf(HasSubstr("line 1: name"), HasSubstr("not closed")));
  EXPECT_EQ(ReadYaml("name: 'it''s'\n").Get("name"), "it's");
  EXPECT_THAT(YamlErrorOf("name: m1\ndata-dir:d\nwal-dir: w\n"),
              AllOf(HasSubstr("line 3, column 8"), HasSubstr("the line before it")));
  EXPECT_THAT(YamlErrorOf("name=m1\n"), HasSubstr("write lines such as name: m1"));
  EXPECT_THAT(YamlErrorOf("name: m1\nelection-timeout: 1s\n"),
              AllOf(HasSubstr("line 2: election-timeout"), HasSubstr("milliseconds")));
  EXPECT_THAT(YamlErrorOf("election-timeout: 0100"), HasSubstr("zero in front"));
  EXPECT_THAT(YamlErrorOf("grpc-keepalive-timeout: 20"), HasSubstr("20s or 20ms"));
  EXPECT_THAT(ReadYaml("name: a\nname: b\n").warnings,
              ElementsAre(HasSubstr("line 2: name is given again")));
}

TEST(ConfigFile, CircularMergesAreRefused) {
  EXPECT_THAT(YamlErrorOf("&top\nname: m1\n<<: {<<: *top}\n"), HasSubstr("too many <<"));
}

// A member that began with such values has data and must start again.
TEST(Flags, ValuesThatVersion010AcceptedAreReadAsItDid) {
  EXPECT_EQ(Read({"--election-timeout=01000"}).Get("election-timeout"), "1000");
  EXPECT_EQ(ReadYaml("grpc-keepalive-min-time: 5").Get("grpc-keepalive-min-time"), "5ns");
  EXPECT_EQ(ReadYaml("name: m1\n---\nname: m2\n").Get("name"), "m1");
  const FlagValues flags = Read({"--name='m1'"}, {"ETCD_DATA_DIR=d\r"});
  EXPECT_EQ(flags.literal_name, "'m1'");
  EXPECT_EQ(flags.literal_data_dir, "d\r");
  EXPECT_EQ(ReadYaml("data_dir: d").literal_data_dir, "");
  EXPECT_EQ(ReadYaml("data-dir: ' d'").literal_data_dir, " d");
}

TEST(ConfigFile, GivenValuesCanBeWrittenAsAFile) {
  FlagValues values = Read({"--name=m1", "--pre-vote", "--election-timeout=2000",
                            "--initial-cluster=m1=http://a:1,m2=http://b:1,"});
  values.warnings = {"take care"};
  const std::string text = ToConfigFile(values);
  EXPECT_EQ(
      text,
      "# take care\nelection-timeout: 2000\ninitial-cluster: \"m1=http://a:1,m2=http://b:1\"\n"
      "name: \"m1\"\npre-vote: true\n");
  EXPECT_EQ(ToConfigFile(ReadYaml(text)), text.substr(text.find('\n') + 1));
}

TEST(ConfigFile, ErrorsAreOneLine) {
  for (const std::string text : {"name: [", "- a\n- b\n", "", "name: {a: b}",
                                 "election-timeout: soon", "client-transport-security: 3"}) {
    auto values = ReadConfigFile(AllFlags(), text, "f.yml");
    ASSERT_FALSE(values.ok()) << text;
    EXPECT_THAT(values.status().message(), HasSubstr("f.yml"));
    EXPECT_THAT(values.status().message(), Not(HasSubstr("\n")));
  }
  EXPECT_THAT(ReadYaml("nonsense: 1").warnings, ElementsAre(HasSubstr("nonsense is unknown")));
}

TEST(Text, DurationsAsGoReadsThem) {
  EXPECT_EQ(ParseDuration("1h30m"), env::Duration(env::seconds(5400)));
  EXPECT_EQ(ParseDuration("1.5s"), env::Duration(env::milliseconds(1500)));
  EXPECT_EQ(ParseDuration("100ms"), env::Duration(env::milliseconds(100)));
  EXPECT_EQ(ParseDuration("-2us"), env::Duration(-2000));
  EXPECT_EQ(ParseDuration("0"), env::Duration(0));
  for (const char* bad : {"", "5", "s", "1x", "1.2.3s", "1h-3m", "99999999999h", " 1s"}) {
    EXPECT_EQ(ParseDuration(bad), std::nullopt) << bad;
  }
}

TEST(Text, IntegersAsGoReadsThem) {
  EXPECT_EQ(ParseInteger("12"), 12);
  EXPECT_EQ(ParseInteger("-3"), -3);
  EXPECT_EQ(ParseInteger("0x10"), 16);
  EXPECT_EQ(ParseInteger("8.5e+09"), 8'500'000'000);
  EXPECT_EQ(ParseInteger("-2.0"), -2);
  for (const char* bad :
       {"", "-", "1.5", "9223372036854775808", "1 ", "--1", "0x", "010", "1e-1", "1e99", "inf"}) {
    EXPECT_EQ(ParseInteger(bad), std::nullopt) << bad;
  }
}

TEST(Text, QuotedStaysOnOneLineAndUtf8) {
  EXPECT_EQ(Quoted("a\"b\\\n\x01"), "\"a\\\"b\\\\\\n\\u0001\"");
  EXPECT_EQ(Quoted("\xc3\xa4, \xe9"), "\"\xc3\xa4, \\ufffd\"");
}

}  // namespace
}  // namespace cairn::config::flags_test

#include "src/program/cli/command_line.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <set>
#include <string>
#include <vector>

#include "src/base/text.h"
#include "src/config/data_dir.h"
#include "src/env/posix/file.h"

namespace cairn::cli::command_line_test {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::Not;
using ::testing::StartsWith;

using Strings = std::vector<std::string>;

class CommandLineTest : public ::testing::Test {
 protected:
  Result<Request> Read(const Strings& arguments, const Strings& environment = {}) {
    return ReadCommandLine(arguments, environment, files_);
  }
  env::posix::PosixFileSystem files_;
};

TEST_F(CommandLineTest, ServerTakesFlagsAndEnvironment) {
  auto request = Read({"bin/cairn", "server", "--name=a"}, {"ETCD_DATA_DIR=/d"});
  ASSERT_TRUE(request.ok()) << request.status();
  EXPECT_EQ(request->action, Action::kServe);
  EXPECT_EQ(request->config.name, "a");
  EXPECT_EQ(request->config.data_dir, "/d");
}

TEST_F(CommandLineTest, UnderTheNameEtcdTheFlagsStandAlone) {
  auto request = Read({"/usr/bin/etcd", "--name", "a"});
  ASSERT_TRUE(request.ok()) << request.status();
  EXPECT_EQ(request->config.name, "a");
  EXPECT_TRUE(request->as_etcd);
  auto version = Read({"etcd", "--version"});
  ASSERT_TRUE(version.ok());
  EXPECT_EQ(version->action, Action::kPrint);
  // Tools parse the beginning of this text.
  EXPECT_THAT(version->text, StartsWith("etcd Version: 3.6.9\nGit SHA: "));
  EXPECT_THAT(version->text, HasSubstr(CAIRN_VERSION));
}

TEST_F(CommandLineTest, ToolsTakeAMembersFolder) {
  auto verify = Read({"cairn", "verify", "--data-dir=/d"});
  ASSERT_TRUE(verify.ok()) << verify.status();
  EXPECT_EQ(verify->action, Action::kVerify);
  EXPECT_EQ(verify->folder.data_dir, "/d");
  auto recover = Read({"cairn", "recover", "-data-dir", "/d", "--wal-dir", "/w", "--yes"});
  ASSERT_TRUE(recover.ok()) << recover.status();
  EXPECT_EQ(recover->action, Action::kRecover);
  EXPECT_EQ(recover->folder.wal_dir, "/w");
  EXPECT_TRUE(recover->folder.yes);
  EXPECT_FALSE(Read({"cairn", "recover", "--data-dir=/d"})->folder.yes);
  auto moved = Read({"cairn", "recover", "--data-dir=/d",
                     "--initial-advertise-peer-urls=http://10.0.0.2:2380,http://10.0.0.1:2380"});
  ASSERT_TRUE(moved.ok()) << moved.status();
  EXPECT_EQ(moved->folder.peer_urls, (Strings{"http://10.0.0.1:2380", "http://10.0.0.2:2380"}));
  for (const char* command : {"server", "verify", "recover", "backup", "restore", "migrate"}) {
    for (const char* help : {"--help", "-help", "-h"}) {
      auto request = Read({"cairn", command, help});
      ASSERT_TRUE(request.ok()) << command << ' ' << help << ": " << request.status();
      EXPECT_THAT(request->text, StartsWith(std::string("usage: cairn ") + command));
    }
  }
  for (const Strings& wrong :
       {Strings{"cairn", "verify"},
        {"cairn", "verify", "--data-dir"},
        {"cairn", "verify", "--data-dir=/d", "--yes"},
        {"cairn", "recover", "--data-dir=/d/m1", "--wal-dir=/d"},
        {"cairn", "recover", "--data-dir=/d", "--initial-advertise-peer-urls=ftp://10.0.0.1:2380"},
        {"cairn", "verify", "--data-dir=/d", "--initial-advertise-peer-urls=http://10.0.0.1:2380"},
        {"cairn", "verify", "--data-dir=/d", "--wal-dir=/d/member/store"},
        {"cairn", "recover", "/d"}}) {
    EXPECT_EQ(Read(wrong).status().code(), StatusCode::kInvalidArgument);
  }
}

TEST_F(CommandLineTest, RestoreTakesTheFlagsOfEtcdctl) {
  auto alone = Read({"cairn", "restore", "b.db"}, {"ETCD_NAME=ignored"});
  ASSERT_TRUE(alone.ok()) << alone.status();
  EXPECT_EQ(alone->action, Action::kRestore);
  EXPECT_EQ(alone->restore.backup, "b.db");
  EXPECT_TRUE(alone->restore.check_hash);
  EXPECT_EQ(alone->config.name, "default");
  EXPECT_EQ(alone->config.data_dir, "default.etcd");
  EXPECT_EQ(alone->config.initial_cluster.size(), 1u);

  const std::string members = "m1=http://127.0.0.1:1,m2=http://127.0.0.1:2";
  const Strings of_m2 = {"--name=m2", "--initial-advertise-peer-urls", "http://127.0.0.1:2"};
  Strings command = {"cairn",
                     "restore",
                     "--skip-hash-check",
                     "b.db",
                     "--initial-cluster",
                     members,
                     "--bump-revision=1000",
                     "--mark-compacted=true"};
  EXPECT_FALSE(Read(command).ok()) << "it is neither m1 nor m2";
  command.insert(command.end(), of_m2.begin(), of_m2.end());
  const auto second = Read(command);
  ASSERT_TRUE(second.ok()) << second.status();
  EXPECT_FALSE(second->restore.check_hash);
  EXPECT_EQ(second->restore.bump_revision, 1000u);
  command[1] = "server";
  command.erase(command.begin() + 2, command.begin() + 4);
  command.erase(command.begin() + 4, command.begin() + 6);
  const auto server = Read(command);
  ASSERT_TRUE(server.ok()) << server.status();
  EXPECT_EQ(second->config.cluster, server->config.cluster);
  EXPECT_EQ(second->config.self, server->config.self);

  for (const auto& [arguments, says] : std::vector<std::pair<Strings, std::string>>{
           {{}, "needs FILE"},
           {{"a", "b"}, "one word too many"},
           {{"a", "--bump-revision=5"}, "--mark-compacted"},
           {{"a", "--mark-compacted"}, "--bump-revision"},
           {{"a", "--bump-revision=-5", "--mark-compacted"}, "whole number"},
           {{"a", "--skip-hash-check=maybe"}, "true or false"},
           {{"a", "--name"}, "needs a value"},
           {{"a", "--listen-client-urls=http://127.0.0.1:1"}, "cairn help restore"}}) {
    Strings wrong = {"cairn", "restore"};
    wrong.insert(wrong.end(), arguments.begin(), arguments.end());
    const Status refused = Read(wrong).status();
    EXPECT_EQ(refused.code(), StatusCode::kInvalidArgument);
    EXPECT_THAT(refused.message(), HasSubstr(says));
  }
}

TEST_F(CommandLineTest, HelpAndVersionArePrinted) {
  for (const Strings& arguments :
       {Strings{"cairn"}, {"cairn", "help"}, {"cairn", "--help"}, {"cairn", "-h"}}) {
    EXPECT_THAT(Read(arguments)->text, HasSubstr("usage: cairn COMMAND"));
  }
  EXPECT_THAT(Read({"cairn", "help", "server"})->text, HasSubstr("--initial-cluster"));
  EXPECT_THAT(Read({"cairn", "help", "recover"})->text, HasSubstr("--yes"));
  EXPECT_THAT(Read({"cairn", "help", "verify"})->text, HasSubstr("--wal-dir"));
  EXPECT_THAT(Read({"cairn", "server", "--help"})->text, HasSubstr("--initial-cluster"));
  EXPECT_THAT(Read({"cairn", "--version"})->text, HasSubstr("cairn " CAIRN_VERSION));
  EXPECT_THAT(Read({"cairn", "server", "--version"})->text, HasSubstr("cairn " CAIRN_VERSION));
}

TEST_F(CommandLineTest, AHelpShowsOnlyItsCommand) {
  const std::string help = Read({"cairn", "help", "key"})->text;
  EXPECT_THAT(help, HasSubstr("Example:\n  cairn key create"));
  EXPECT_THAT(help, Not(HasSubstr("drain")));
}

TEST_F(CommandLineTest, EachDeclarationIsConsistent) {
  for (const frontend::Command& command : AllCommands()) {
    SCOPED_TRACE(command.name);
    EXPECT_EQ(std::ranges::count(AllCommands(), command.name, &frontend::Command::name), 1);
    std::set<std::string_view> verbs = {"", command.name}, flags;
    for (const frontend::Verb& verb : command.verbs) verbs.insert(Split(verb.names, '|').front());
    for (const frontend::FlagGroup& group : command.flags) {
      for (const std::string_view verb : Split(group.verbs, ' '))
        EXPECT_TRUE(verbs.contains(verb)) << verb;
      for (const frontend::Flag& flag : group.flags) {
        for (const std::string_view name : Split(flag.names, '|'))
          EXPECT_TRUE(flags.insert(name).second) << name;
      }
    }
    EXPECT_THAT(std::string(command.example), HasSubstr("cairn " + std::string(command.name)));
    if (flags.contains("user")) {
      EXPECT_TRUE(flags.contains("password-file"));
    }
    if (verbs.contains("ls")) {
      EXPECT_TRUE(flags.contains("json"));
      // `cairn ls` is a command of its own, and no verb.
      EXPECT_TRUE(command.name == "ls" || (verbs.contains("status") && verbs.contains("rm")));
    }
  }
}

TEST_F(CommandLineTest, EachExampleFitsItsCommand) {
  for (const frontend::Command& command : AllCommands()) {
    if (command.flags.empty() || command.name == "witness")
      continue;  // the server's reader has them
    for (std::string_view line : Split(command.example, '\n')) {
      line =
          line.substr(0, std::min(line.find(" > "), line.find(" < "))).substr(line.find("cairn "));
      const std::vector<std::string_view> words = Split(line, ' ');
      EXPECT_EQ(Parse(command, Strings(words.begin() + 2, words.end())).status(), OkStatus())
          << line;
    }
  }
}

TEST_F(CommandLineTest, ATopicWithoutHelpIsAnError) {
  EXPECT_THAT(Read({"cairn", "help", "foo"}).status().message(), HasSubstr("no help on \"foo\""));
  EXPECT_THAT(Read({"cairn", "help", "config"})->text, StartsWith("usage: cairn config"));
}

TEST_F(CommandLineTest, ConfigPrintsWhatTheServerWouldRead) {
  const std::string folder = "ETCD_DATA_DIR=" + ::testing::TempDir() + "/none";
  const auto printed = Read({"cairn", "config", "--pre-vote=no"}, {folder, "ETCD_NAME=m1\r"});
  ASSERT_TRUE(printed.ok()) << printed.status();
  EXPECT_EQ(printed->action, Action::kPrint);
  EXPECT_THAT(printed->text, HasSubstr("name: \"m1\"\npre-vote: false\n"));
  EXPECT_EQ(Read({"cairn", "config", "--name="}).status().code(), StatusCode::kInvalidArgument);
}

// Otherwise the member would start an empty cluster of its own.
TEST_F(CommandLineTest, AFileThatHidesWhichClusterToJoinIsRefused) {
  const std::string data_dir = ::testing::TempDir() + "/joins", path = data_dir + ".yml";
  const std::string list = "old=http://127.0.0.1:1,m2=http://127.0.0.1:2";
  const Strings variables = {"ETCD_NAME=m2", "ETCD_INITIAL_CLUSTER=" + list,
                             "ETCD_INITIAL_CLUSTER_STATE=Existing"};
  const std::string text =
      "name: m2\ninitial-advertise-peer-urls: http://127.0.0.1:2\ndata-dir: " + data_dir + "\n";
  const auto read = [&](const std::string& more) {
    EXPECT_TRUE(env::ReplaceFile(files_, path, text + more).ok());
    return Read({"cairn", "server", "--config-file=" + path}, variables);
  };
  const Status refused = read("").status();
  EXPECT_EQ(refused.code(), StatusCode::kInvalidArgument);
  EXPECT_THAT(refused.message(), HasSubstr("ETCD_INITIAL_CLUSTER"));
  EXPECT_THAT(refused.message(), HasSubstr("initial-cluster-state: Existing"));
  EXPECT_FALSE(read("initial-cluster: " + list + "\n").ok()) << "the state is still hidden";
  const auto joins = read("initial-cluster: " + list + "\ninitial-cluster-state: existing\n");
  ASSERT_TRUE(joins.ok()) << joins.status();
  EXPECT_TRUE(joins->config.initial_cluster_state_existing);
}

class WithDataTest : public CommandLineTest {
 protected:
  ~WithDataTest() override {
    std::filesystem::remove_all(data_dir_);
    std::filesystem::remove_all(data_dir_ + "\r");
  }
  // Creates files as if a member had started there.
  void PutMember(const std::string& data_dir) {
    config::Identity identity;
    identity.self = NodeId(1);
    identity.name = "m1";
    identity.first_members = {{NodeId(1), "m1", {"http://127.0.0.1:2380"}, {}}};
    identity.complete = true;
    ASSERT_TRUE(files_.CreateDirectories(data_dir + "/member").ok());
    ASSERT_TRUE(datadir::WriteIdentity(files_, data_dir, identity).ok());
  }
  const std::string data_dir_ =
      env::NormalPath(::testing::TempDir() + "/with_data_" +
                      ::testing::UnitTest::GetInstance()->current_test_info()->name());
};

// Otherwise the member would start an empty cluster next to the existing data.
TEST_F(WithDataTest, WhereVersion010PutTheDataIsNotPassedOver) {
  PutMember(data_dir_ + "\r");
  const auto refused = Read({"cairn", "server"}, {"ETCD_DATA_DIR=" + data_dir_ + "\r"});
  EXPECT_THAT(refused.status().message(), HasSubstr(data_dir_ + "\" holds no member"));
  EXPECT_THAT(refused.status().message(), HasSubstr(data_dir_ + "\\r\" does"));
  PutMember(data_dir_);
  EXPECT_TRUE(Read({"cairn", "server"}, {"ETCD_DATA_DIR=" + data_dir_ + "\r"}).ok());
}

TEST_F(WithDataTest, OnlyAMemberWithoutDataIsRefusedForADoubt) {
  const std::string there = "--data-dir=" + data_dir_, none = there + "/none";
  PutMember(data_dir_);
  for (const char* doubtful : {"--election-timeout=01000", "--auto-compaction-retention=01",
                               "--name=caf\xe9", "--name=m1\r"}) {
    EXPECT_FALSE(Read({"cairn", "server", none, doubtful}).ok()) << doubtful;
    const auto goes_on = Read({"cairn", "server", there, doubtful});
    ASSERT_TRUE(goes_on.ok()) << goes_on.status();
    EXPECT_EQ(goes_on->config.warnings.size(), 1u) << doubtful;
  }
}

// A host name and its address may be the same host, so that gives no warning.
TEST_F(WithDataTest, OnlyOtherPlacesAreWarnedOf) {
  PutMember(data_dir_);
  const auto warnings = [this](const std::string& advertised) {
    return Read({"cairn", "server", "--name=m1", "--data-dir=" + data_dir_,
                 "--initial-cluster=m1=http://vm:2380",
                 "--initial-advertise-peer-urls=" + advertised})
        ->config.warnings;
  };
  EXPECT_THAT(warnings("http://127.0.0.1:2380"), IsEmpty());
  EXPECT_THAT(warnings("http://127.0.0.1:2381"), ElementsAre(HasSubstr("make them equal")));
}

TEST_F(CommandLineTest, NoFileIsPrintedThatMeansSomethingElse) {
  const auto printed = Read({"cairn", "config", "--data-dir=" + ::testing::TempDir() + "/caf\xe9"});
  EXPECT_THAT(printed.status().message(), HasSubstr("not UTF-8"));
}

TEST_F(CommandLineTest, WhatIsWrongIsAnError) {
  EXPECT_EQ(Read({"cairn", "sever"}).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Read({"cairn", "server", "--nonsense"}).status().code(), StatusCode::kInvalidArgument);
  EXPECT_EQ(Read({"cairn", "server", "--election-timeout=1"}).status().code(),
            StatusCode::kInvalidArgument);
}

TEST_F(CommandLineTest, WithAFileNothingElseCounts) {
  const std::string path = ::testing::TempDir() + "/command_line_test.yml";
  ASSERT_TRUE(env::ReplaceFile(files_, path, "name: from-file\n").ok());
  auto request = Read({"cairn", "server", "--config-file", path, "--name=from-flag"});
  ASSERT_TRUE(request.ok()) << request.status();
  EXPECT_EQ(request->config.name, "from-file");
  EXPECT_THAT(request->config.warnings, Contains(HasSubstr("--config-file is given")));
  EXPECT_EQ(Read({"cairn", "server"}, {"ETCD_CONFIG_FILE=" + path})->config.name, "from-file");
  auto missing = Read({"cairn", "server", "--config-file=/no/such/file"});
  ASSERT_FALSE(missing.ok());
  EXPECT_EQ(missing.status().code(), StatusCode::kInvalidArgument);
  EXPECT_THAT(missing.status().message(), HasSubstr("/no/such/file"));
}

}  // namespace
}  // namespace cairn::cli::command_line_test

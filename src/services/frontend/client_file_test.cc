#include "src/services/frontend/config/client_file.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <filesystem>
#include <fstream>

#include "src/base/text.h"
#include "src/env/posix/file.h"
#include "src/services/frontend/client/from_file.h"
#include "src/services/frontend/command.h"

namespace cairn::client_file_test {
namespace {

using ::testing::Contains;
using ::testing::HasSubstr;
using ::testing::IsSupersetOf;

class ClientFileTest : public ::testing::Test {
 protected:
  ClientFileTest() {
    std::filesystem::create_directories(folder_);
    for (const char* name : {"ca.pem", "a.pem", "a.key"}) Write(name, "x");
    Write("pw", "filed\n");
    Write("client.yml",
          "endpoints: m1,m2:2379\ncacert: ca.pem\ncert: a.pem\nkey: a.key\nuser: ann\n"
          "password-file: pw\naccess-key-file: s3\n");
    Write("s3", "export AWS_ACCESS_KEY_ID=ID\r\nexport AWS_SECRET_ACCESS_KEY='it'\\''s'\r\n");
  }
  ~ClientFileTest() override { std::filesystem::remove_all(home_); }

  void Write(const std::string& name, const std::string& text) {
    std::ofstream(folder_ + "/" + name) << text;
  }
  // The file in its plain form, or the error.
  std::string Read(const std::string& text) {
    Write("other.yml", text);
    env::posix::PosixFileSystem files;
    const auto file = config::LoadClientFile(files, folder_ + "/other.yml",
                                             [](const char*) { return std::string("/home"); });
    return file.ok() ? config::FormatClientFile(*file) : file.status().message();
  }
  // "ENDPOINTS CA CERT USER PASSWORD", or the error.
  std::string Reach(std::string_view line, const std::vector<std::string>& variables = {}) {
    std::vector<std::string> words, environment = variables;
    for (const std::string_view word : Split(line, ' ')) words.emplace_back(word);
    environment.push_back("HOME=" + home_);
    const auto options = client::ReadOptions(*frontend::Parse(command_, words, environment));
    if (!options.ok()) return options.status().message();
    const auto name = [](const std::string& path) { return path.substr(path.rfind('/') + 1); };
    return Join({Join(membership::TextsOf(options->endpoints), ","), name(options->ca_file),
                 name(options->cert_file), options->user, options->password},
                " ");
  }

  const std::string home_ = ::testing::TempDir() + "/client_file_test." +
                            ::testing::UnitTest::GetInstance()->current_test_info()->name();
  const std::string folder_ = home_ + "/.config/cairn";
  frontend::Command command_ = {"queue", frontend::Task::kData, "",
                                "",      {{"ls", "", ""}},      {client::ConnectionFlags()}};
};

TEST_F(ClientFileTest, IsReadAsPeopleWriteIt) {
  const std::string plain = Read("endpoints: https://a:1,https://b:2379\ncacert: /home/c a.pem\n");
  ASSERT_THAT(plain, HasSubstr("cacert: \"/home/c a.pem\""));
  EXPECT_EQ(Read(plain), plain);
  for (const char* text :
       {"\xef\xbb\xbf# ours\r\n---\r\nEndpoints : a:1, b # two\r\nCACERT:\t'~/c a.pem'  \r\n",
        "  endpoints:\n  - a:1\n  # and\n  - \"b\"\n  user:\n  cacert: ~/c a.pem\n...\n",
        "endpoints: [a:1,\n  'https://b/']\npassword_file: null\ncacert: >-\n  /home/c a.pem",
        "endpoints: a:1,\n  b\ncacert:\n  \"/home/c\\u0020a.pem\"\n",
        "{\"endpoints\": [\"a:1\", \"b\"],\n \"cacert\": \"\\/home/c a.pem\"}",
        "endpoints = a:1 b\ncacert=/home/c a.pem"}) {
    EXPECT_EQ(Read(text), plain) << text;
  }
}

TEST_F(ClientFileTest, ErrorsSayWhatToChange) {
  for (const auto& [text, advice] : std::vector<std::pair<std::string, std::string>>{
           {"user: a\n\nendpoint: a:1",
            "line 3: \"endpoint\" is not a key (did you mean endpoints?)"},
           {"user: a\nuser: b", "twice"},
           {"password: x", "password-file"},
           {"user", "KEY: VALUE"},
           {"user: \"a\nkey: \"b\"", "not closed"},
           {"endpoints: [a", "not closed"},
           {"user: 'a' b", "takes one value"},
           {"user: *a", "anchors"},
           {"user: a", "names no member"},
           {"endpoints: a\nuser: a:b", "only a name"},
           {"endpoints: a\ncert: c", "both cert and key"},
           {"endpoints-file: none", "endpoints-file"},
           {"export ETCDCTL_ENDPOINTS=a", "script for the shell"}}) {
    EXPECT_THAT(Read(text), HasSubstr(advice));
  }
}

TEST_F(ClientFileTest, AListOfEndpointsWinsWhereItCanBeRead) {
  const std::string text = "endpoints: a:1\nendpoints-file: list";
  EXPECT_THAT(Read(text), HasSubstr("\"http://a:1\""));
  Write("list", "https://b:1,https://c:1\n");
  EXPECT_THAT(Read(text), HasSubstr("\"https://b:1,https://c:1\""));
}

TEST_F(ClientFileTest, ItsLoginGoesOnlyToItsEndpoints) {
  EXPECT_EQ(Reach("ls"), "https://m1:2379,https://m2:2379 ca.pem a.pem ann filed");
  EXPECT_EQ(Reach("ls --endpoints=M2:2379"), "https://M2:2379 ca.pem a.pem ann filed");
  EXPECT_EQ(Reach("ls --endpoints=m2:2379,m3:2379"), "http://m2:2379,http://m3:2379    ");
  EXPECT_EQ(Reach("ls", {"ETCDCTL_ENDPOINTS=http://m1:2379"}), "http://m1:2379    ");
  EXPECT_EQ(Reach("ls --endpoints=m3:1 --client-file=" + folder_ + "/client.yml"),
            "https://m3:1 ca.pem   ");
  EXPECT_EQ(Reach("ls", {"CAIRN_CLIENT_FILE=/dev/null"}), "http://127.0.0.1:2379    ");
  std::erase_if(command_.flags[0].flags, [](const auto& f) { return f.names == "client-file"; });
  EXPECT_EQ(Reach("ls --endpoints=https://m1:2379"), "https://m1:2379    ");
}

TEST_F(ClientFileTest, AnotherLoginReplacesAllOfItsOwn) {
  EXPECT_THAT(Reach("ls --user=bob:x"), ::testing::EndsWith("ca.pem  bob x"));
  EXPECT_THAT(Reach("ls", {"ETCDCTL_CERT=b.pem", "ETCDCTL_KEY=b.key"}),
              ::testing::EndsWith("ca.pem b.pem  "));
  EXPECT_THAT(Reach("ls --cert=b.pem"), HasSubstr("go together"));
  EXPECT_THAT(Reach("ls --password=typed"), ::testing::EndsWith("ann typed"));
}

TEST_F(ClientFileTest, ABrokenOneStopsOnlyThoseWhoNeedIt) {
  Write("client.yml", "colour: red");
  EXPECT_THAT(Reach("ls"), HasSubstr("client.yml, line 1"));
  EXPECT_EQ(Reach("ls --endpoints=a:1"), "http://a:1    ");
  EXPECT_THAT(Reach("ls --endpoints=a:1 --client-file=/none"), HasSubstr("cannot be read"));
}

TEST_F(ClientFileTest, ItsAccessKeyGoesOnlyToItsGateways) {
  std::vector<std::string> environment = {"HOME=" + home_};
  EXPECT_THAT(*client::WithFileVariables(environment, ""),
              IsSupersetOf({"AWS_ENDPOINT_URL=https://m1:9000,https://m2:9000",
                            "AWS_ACCESS_KEY_ID=ID", "AWS_SECRET_ACCESS_KEY=it's"}));
  EXPECT_THAT(*client::WithFileVariables(environment, "https://m2:9000/"),
              Contains("AWS_ACCESS_KEY_ID=ID"));
  EXPECT_EQ(*client::WithFileVariables(environment, "https://outside"), environment);
  environment.emplace_back("AWS_ACCESS_KEY_ID=OTHER");
  EXPECT_THAT(*client::WithFileVariables(environment, ""),
              ::testing::Not(Contains("AWS_SECRET_ACCESS_KEY=it's")));
}

}  // namespace
}  // namespace cairn::client_file_test

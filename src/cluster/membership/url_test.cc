#include "src/cluster/membership/url.h"

#include <gtest/gtest.h>

namespace cairn::membership::url_test {
namespace {

TEST(Url, GoodOnes) {
  struct Case {
    std::string text, address;
    bool tls;
  };
  const Case cases[] = {
      {"http://127.0.0.1:2380", "127.0.0.1:2380", false},
      {"https://localhost:20001", "tls:localhost:20001", true},
      {"http://[::1]:0", "[::1]:0", false},
      {"http://[fe80::1%eth0]:2379", "[fe80::1%eth0]:2379", false},
      {"unix://path:1", "unix:path:1", false},
      {"unixs:///run/cairn.sock", "tls:unix:/run/cairn.sock", true},
      {"http://etcd-0.etcd.default.svc:2379", "etcd-0.etcd.default.svc:2379", false},
  };
  for (const Case& c : cases) {
    const Result<Url> url = ParseUrl(c.text);
    ASSERT_TRUE(url.ok()) << url.status();
    EXPECT_EQ(url->text, c.text);
    EXPECT_EQ(url->ToAddress().text, c.address);
    EXPECT_EQ(url->tls(), c.tls);
  }
}

TEST(Url, BlanksAndCaseOfTheSchemeDoNotCount) {
  const Result<Url> url = ParseUrl("  HTTP://Host:1\t");
  ASSERT_TRUE(url.ok());
  EXPECT_EQ(url->text, "http://Host:1");
}

TEST(Url, ASlashAtTheEndDoesNotCount) {
  const Result<Url> url = ParseUrl("http://host:1/");
  ASSERT_TRUE(url.ok()) << url.status();
  EXPECT_EQ(url->text, "http://host:1");
  EXPECT_EQ(ParseUrl("unix:///run/")->text, "unix:///run/");
}

TEST(Url, APlaceHasSeveralSpellings) {
  const std::pair<std::string, std::string> same[] = {
      {"http://localhost:1", "http://127.0.0.1:1"},
      {"http://Node1:1", "HTTP://node1:1/"},
      {"http://[2001:DB8:0:0::1]:1", "http://[2001:db8::1]:1"},
      {"http://[fe80::0:1%eth0]:1", "http://[fe80::1%eth0]:1"},
      {"http://a:0080", "http://a:80"},
  };
  for (const auto& [a, b] : same) {
    EXPECT_EQ(Places({a}), Places({b}));
    EXPECT_EQ(Places({a, b}).size(), 1u);
    EXPECT_TRUE(SamePlaces({a}, {b}, nullptr));
  }
  for (const char* other : {"http://a:2", "http://b:1", "https://a:1", "unix://a:1"}) {
    EXPECT_FALSE(SamePlaces({"http://a:1"}, {other}, nullptr)) << other;
  }
}

TEST(Url, NamesAreLookedUpWhereTheTextsDiffer) {
  std::vector<std::string> asked;
  const LookUp look_up = [&](const std::string& host) {
    asked.push_back(host);
    return host == "n1" ? std::vector<std::string>{"10.0.0.1", "FE80::1"}
                        : std::vector<std::string>();
  };
  EXPECT_TRUE(SamePlaces({"http://n1:1"}, {"http://N1:1"}, look_up));
  EXPECT_TRUE(asked.empty());
  EXPECT_TRUE(SamePlaces({"http://n1:1"}, {"http://10.0.0.1:1"}, look_up));
  EXPECT_TRUE(SamePlaces({"http://[fe80::1]:1"}, {"http://n1:1"}, look_up));
  EXPECT_FALSE(SamePlaces({"http://n1:1"}, {"http://10.0.0.1:2"}, look_up));
  EXPECT_FALSE(SamePlaces({"http://n1:1"}, {"http://10.0.0.2:1"}, look_up));
  EXPECT_FALSE(SamePlaces({"http://n1:1"}, {"http://10.0.0.1:1", "http://n2:1"}, look_up));
}

TEST(Url, BadOnesAreNamedWithTheReason) {
  const std::pair<std::string, std::string> cases[] = {
      {"", "it is empty"},
      {"127.0.0.1:2380", "it has no scheme"},
      {"ftp://a:1", "the scheme must be"},
      {"http://a", "scheme://host:port"},
      {"http://::1:80", "brackets"},
      {"http://[::1]", "scheme://host:port"},
      {"http://:80", "the host is missing"},
      {"http://a b:80", "no host has"},
      {"http://user@a:80", "no host has"},
      {"\"http://a:80\"", "remove the quotes"},
      {"http://a:80/x", "must not contain a path"},
      {"http://a:", "the port must be"},
      {"http://a:65536", "the port must be"},
      {"http://a:-1", "the port must be"},
      {"http://a:99999999999999999999", "the port must be"},
      {"unix://", "the path of the socket"},
  };
  for (const auto& [text, why] : cases) {
    const Result<Url> url = ParseUrl(text);
    ASSERT_FALSE(url.ok()) << text;
    EXPECT_EQ(url.status().code(), StatusCode::kInvalidArgument);
    EXPECT_NE(url.status().message().find("\"" + text + "\""), std::string::npos) << url.status();
    EXPECT_NE(url.status().message().find(why), std::string::npos) << url.status();
  }
}

TEST(Url, ControlCharactersAndLengthStayOutOfTheMessage) {
  const Result<Url> url = ParseUrl("http://a\x1b[31m:" + std::string(10000, 'x'));
  ASSERT_FALSE(url.ok());
  EXPECT_LT(url.status().message().size(), 400u);
  EXPECT_EQ(url.status().message().find('\x1b'), std::string::npos);
}

}  // namespace
}  // namespace cairn::membership::url_test

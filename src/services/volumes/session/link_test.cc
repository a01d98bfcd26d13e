#include "src/services/volumes/session/link.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

namespace cairn::volumes::link_test {
namespace {

using ::testing::HasSubstr;

const std::string kPlain = "cairn-volume shop\nendpoints: http://a:1,http://b:2\n";

TEST(LinkFile, IsReadAsPeopleSaveIt) {
  const LinkFile plain = *ParseLink(kPlain);
  EXPECT_EQ(plain.volume, "shop");
  ASSERT_EQ(plain.endpoints.size(), 2u);
  EXPECT_EQ(plain.endpoints[1].ToAddress().text, "b:2");
  std::string wide = "\xff\xfe";
  for (const char c : kPlain) wide += {c, '\0'};
  for (const std::string& text : std::vector<std::string>{
           "\xef\xbb\xbf"
           "cairn-volume shop\r\nendpoints: http://a:1,http://b:2\r\n",
           "# ours\n\n  cairn-volume: 'shop'\n\tEndpoints = a:1 , b:2, # two\nuser:\n",
           "cairn-volume shop\rendpoints:\"http://a:1/,http://b:2\"  # two", wide}) {
    EXPECT_TRUE(IsLink(text)) << text;
    const Result<LinkFile> link = ParseLink(text);
    ASSERT_TRUE(link.ok()) << link.status();
    EXPECT_EQ(*link, plain) << text;
  }
  EXPECT_FALSE(IsLink(""));
  EXPECT_FALSE(IsLink("a text about\ncairn-volume shop"));
}

TEST(LinkFile, AnEndpointWithoutSchemeFollowsTheCertificates) {
  EXPECT_TRUE(ParseLink("cairn-volume a\nendpoints: a:1\ncacert: ca.pem")->endpoints[0].tls());
}

TEST(LinkFile, ErrorsSayWhatToChange) {
  for (const auto& [text, advice] : std::vector<std::pair<std::string, std::string>>{
           {"cairn-volume\n", "cairn-volume shop"},
           {"cairn-volume Shop\n", "not a volume's name"},
           {"cairn-volume shop\nendpoints:", "endpoints: http"},
           {"cairn-volume shop\ncacert: own.pem", "endpoints: http"},
           {"cairn-volume shop\ninsecure-skip-tls-verify: true", "endpoints: http"},
           {"cairn-volume shop\nendpoints: a", "host:port"},
           {kPlain + "endpoints: c:3", "twice"},
           {kPlain + "max-stale 5s", "KEY: VALUE"},
           {kPlain + "max-stale: 5", "such as 5s"},
           {kPlain + "timeout: 0s", "such as 5s"},
           {kPlain + "cache: 5", "at least 1MB"},
           {kPlain + "colour: red", "is not a setting"},
           {kPlain + "password: secret", "password-file"},
           {kPlain + "user: ann", "password-file"},
           {kPlain + "cert: a", "both cert and key"},
           {kPlain + "at: 2027-01-05 09:00", "with a zone"},
           {kPlain + std::string(1, '\0'), "damaged"},
           {kPlain + std::string(kMaxLinkBytes, '\n'), "64 KiB"}}) {
    EXPECT_THAT(ParseLink(text).status().message(), HasSubstr(advice));
  }
}

TEST(LinkFile, IsReadAsItWasWritten) {
  LinkFile link = *ParseLink(kPlain);
  EXPECT_EQ(*FormatLink(link), kPlain);
  link.cacert = " odd # name";
  link.cert = "\"quoted\"";
  link.key = "c:/it's";
  link.user = "ann";
  link.password_file = "#1";
  link.written_as = "/srv/a #2.db";
  link.insecure_skip_tls_verify = true;
  link.at = 1'799'139'600'120'000'000;
  link.max_stale = env::milliseconds(250);
  link.timeout = env::seconds(5);
  link.cache = 1 << 20;
  link.obey_permissions = true;
  link.share_syncs = true;
  EXPECT_EQ(*ParseLink(*FormatLink(link)), link);
  link.user = "ann\nat: 2020-01-01T00:00Z";
  EXPECT_FALSE(FormatLink(link).ok());
}

TEST(LinkFile, WithoutEndpointsItFollowsTheClientFile) {
  const LinkFile bare = *ParseLink("cairn-volume shop");
  config::ClientFile file;
  EXPECT_THAT(WithClientFile(bare, file).status().message(), HasSubstr("endpoints: http"));
  file.endpoints = ParseLink(kPlain)->endpoints;
  file.cert = file.key = "root.pem";
  EXPECT_EQ(*FormatLink(*WithClientFile(bare, file)), kPlain + "cert: root.pem\nkey: root.pem\n");
  const std::string login = "user: ann\npassword-file: pw\n";
  EXPECT_EQ(*FormatLink(*WithClientFile(*ParseLink("cairn-volume shop\n" + login), file)),
            kPlain + login);
}

TEST(LinkFile, APasswordFileMustNameTheVolumeAndAllEndpoints) {
  const LinkFile link = *ParseLink(kPlain);
  EXPECT_TRUE(CheckConsent("secret\r\n" + kPlain, link).ok());
  EXPECT_TRUE(CheckConsent("secret\ncairn-volume shop\nendpoints: c:3,b:2,a:1", link).ok());
  for (const char* text : {"secret", "secret\ncairn-volume shop\nendpoints: a:1,b:3",
                           "secret\ncairn-volume shop\nendpoints: https://a:1,https://b:2",
                           "secret\ncairn-volume other\nendpoints: a:1,b:2", kPlain.c_str()}) {
    EXPECT_THAT(CheckConsent(text, link).message(), HasSubstr("endpoints: http://a:1,http://b:2"));
  }
}

TEST(LinkFile, AListMustHaveAllEndpoints) {
  const LinkFile link = *ParseLink(kPlain);
  EXPECT_TRUE(ListsAllEndpoints("c:3,http://b:2,a:1", link));
  for (const char* list : {"", "a:1", "a:1,b:3", "https://a:1,https://b:2"})
    EXPECT_FALSE(ListsAllEndpoints(list, link)) << list;
}

TEST(LinkFile, NoConsentCoversARelativeSocket) {
  for (const std::string socket : {"unix:///run/cairn.sock", "unix://cairn.sock"}) {
    const std::string text = "cairn-volume shop\nendpoints: " + socket;
    const bool is_full = socket.find(":///") != std::string::npos;
    EXPECT_EQ(CheckConsent("secret\n" + text, *ParseLink(text)).ok(), is_full);
    EXPECT_EQ(ListsAllEndpoints(socket, *ParseLink(text)), is_full);
  }
}

TEST(LinkFile, UncheckedCertificatesNeedTheirOwnConsent) {
  const std::string checked = "cairn-volume shop\nendpoints: https://a:1\n";
  const std::string unchecked = checked + "insecure-skip-tls-verify: true\n";
  const LinkFile link = *ParseLink(unchecked);
  EXPECT_THAT(CheckConsent("secret\n" + checked, link).message(), HasSubstr("skip-tls-verify"));
  EXPECT_FALSE(ListsAllEndpoints("https://a:1", link));
  EXPECT_TRUE(CheckConsent("secret\n" + unchecked, link).ok());
}

TEST(LinkFile, Moments) {
  constexpr int64_t kNine = 1'799'139'600'000'000'000;
  for (const char* text : {"2027-01-05T09:00Z", "2027-01-05 09:00:00 UTC", "2027-01-05t10:30+01:30",
                           "2027-01-05 04:00:00.000 -0500", "2027-01-05T11:00:00,0+02"}) {
    EXPECT_EQ(*ParseMoment(text), kNine) << text;
  }
  EXPECT_EQ(FormatMoment(kNine), "2027-01-05T09:00:00Z");
  EXPECT_EQ(*ParseMoment(FormatMoment(kNine + 1'250'000'001)), kNine + 1'250'000'001);
  for (const char* text : {"", "2027-01-05", "2027-02-30T09:00Z", "2027-01-05T24:00Z",
                           "9999-01-05T09:00Z", "2027-01-05T09:00Zx"}) {
    EXPECT_FALSE(ParseMoment(text).ok()) << text;
  }
}

}  // namespace
}  // namespace cairn::volumes::link_test

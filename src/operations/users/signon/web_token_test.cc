// sign_on_test.py tries signatures and times, with the tokens of another library.
#include "src/operations/users/signon/web_token.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/store/auth/login/temporary_password.h"

namespace cairn::signon::web_token_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr const char* kSettings = R"(corp:
  issuer: https://id.example.com/realm
  client-id: cairn
  roles: {admins: root, "team-*": [staff, readers]}
)";

Result<auth::SignOn> Judged(const std::string& claims, const std::string& settings = "") {
  WebToken token;
  token.claims = ParseJson(R"({"exp": 2, "sub": "s", )" + claims + "}");
  return ReadClaims(token, ParseProviders(kSettings + settings)->at(0), 1000);
}

TEST(WebTokens, NoTwoSubjectsShareAName) {
  EXPECT_EQ(Judged(R"("sub": "a:b@c")")->user, "corp~a~b@c");
  EXPECT_EQ(Judged(R"("sub": "a~b%40c")")->user, "corp~a%7Eb%2540c");
  EXPECT_EQ(Judged(R"("sub": "a/*?")")->user, "corp~a%2F%2A%3F");
}

TEST(WebTokens, OnlyTheSettingsGiveRoles) {
  EXPECT_THAT(Judged(R"("groups": ["root", "admins2", 7])")->roles, IsEmpty());
  EXPECT_THAT(Judged(R"("groups": ["team-a", "team-b"])")->roles, ElementsAre("staff", "readers"));
  EXPECT_THAT(Judged(R"("a.io": {"b": "admins"})", "  roles-claim: a.io.b")->roles,
              ElementsAre("root"));
}

TEST(WebTokens, RolesComeInSeveralShapes) {
  const auto root = ElementsAre("root");
  EXPECT_THAT(Judged(R"("groups": {"admins": {"17": "example.com"}})")->roles, root);
  EXPECT_THAT(Judged(R"("groups": [{"admins": {}}])")->roles, root);
  EXPECT_THAT(Judged(R"("groups": {"admins": false})")->roles, IsEmpty());
  // A name from LDAP has commas too, and one group's path may end with another's name.
  EXPECT_THAT(Judged(R"("groups": ["logs,admins", "/admins"])")->roles, IsEmpty());
  EXPECT_THAT(Judged(R"("groups": "logs, admins")", "  roles-separator: ','")->roles, root);
}

TEST(WebTokens, GroupsThatAreLeftOutAreNotTakenForNone) {
  const std::string marked = R"("_claim_names": {"groups": "src1"}, "groups2": "admins")";
  EXPECT_THAT(Judged(marked).status().message(), HasSubstr("_claim_names"));
  EXPECT_FALSE(Judged(marked, "  roles-claim: groups.own").ok());
  EXPECT_THAT(Judged(marked, "  roles-claim: groups2")->roles, ElementsAre("root"));
}

TEST(WebTokens, ARefusalShowsWhatTheTokenHas) {
  const auto refusal = [](const std::string& claims) {
    WebToken token;
    token.claims = ParseJson("{" + claims + "}");
    return NoRole(token, ParseProviders(kSettings)->at(0), *Judged(claims)).message();
  };
  EXPECT_THAT(refusal(R"("groups": ["/a", "b\n"])"), HasSubstr(R"(it has "/a", "b\n")"));
  EXPECT_THAT(refusal(R"("groups": "a,b")"), HasSubstr("set roles-separator"));
  EXPECT_THAT(refusal(R"("groups": [7])"), HasSubstr(R"(no names, but "[7]")"));
  EXPECT_THAT(refusal(R"("groups": "admins")"), HasSubstr(R"(it maps to "root")"));
  EXPECT_THAT(refusal(R"("roles": "a")"), HasSubstr(R"(has the claims "roles")"));
  std::string many = R"("groups": [)";
  for (int i = 0; i < 200; ++i) many += '"' + std::string(500, 'x') + "\",";
  EXPECT_THAT(refusal(many + "7]"), HasSubstr("and 170 more"));
  EXPECT_LT(refusal(many + "7]").size(), 4000u);
}

TEST(WebTokens, AnAddressMustBeVerified) {
  const std::string by_email = "  user-claim: email";
  EXPECT_EQ(Judged(R"("email": "a@b", "email_verified": true)", by_email)->user, "corp~a@b");
  EXPECT_FALSE(Judged(R"("email": "a@b", "email_verified": false)", by_email).ok());
  EXPECT_FALSE(Judged(R"("email": "a@b")", by_email).ok());
  EXPECT_FALSE(Judged(R"("email_verified": true)", by_email).ok());
}

TEST(WebTokens, OneForTheClientMustBeItsOwn) {
  const auto taken = [](const std::string& claims, const std::string& settings = "") {
    WebToken token;
    token.claims = ParseJson(R"({"iss": "https://id.example.com/realm", )" + claims + "}");
    return token.IsFor(ParseProviders(kSettings + settings)->at(0));
  };
  EXPECT_TRUE(taken(R"("aud": "cairn")"));
  EXPECT_TRUE(taken(R"("aud": ["wiki", "cairn"], "azp": "cairn")"));
  EXPECT_FALSE(taken(R"("aud": ["wiki", "cairn"], "azp": "wiki")"));
  EXPECT_FALSE(taken(R"("aud": "cairn", "azp": 7)"));
  EXPECT_FALSE(taken(R"("aud": "cairn", "azp": "wiki")", "  audience: jobs"));
  EXPECT_TRUE(taken(R"("aud": ["jobs", "other"])", "  audience: jobs"));
  EXPECT_TRUE(taken(R"("aud": "jobs", "azp": "runner")", "  audience: jobs"));
  EXPECT_TRUE(taken(R"("aud": "cairn", "azp": "wiki")", "  audience: cairn"));
}

TEST(Providers, AFaultNamesItsLine) {
  for (const std::string line :
       {"  clientid: x", "  client-id: again", "  lifetime: 1y", "  roles-separator: and",
        "  audience:", "  insecure-http: perhaps", "other: {issuer: https://a, audience: b}",
        "other: {issuer: http://a, audience: b, roles: {c: d}}",
        "a~b: {issuer: https://a, audience: b, roles: {c: d}}"}) {
    EXPECT_THAT(ParseProviders(kSettings + line).status().message(), HasSubstr("line 5: ")) << line;
  }
}

TEST(Providers, NoPartOfTheFileIsDropped) {
  const std::string other = "other: {issuer: https://a, audience: b, roles: {c: d}}\n";
  const auto fault = [](const std::string& text) {
    return ParseProviders(text).status().message();
  };
  EXPECT_THAT(fault(other + "---\n" + kSettings), HasSubstr("line 3: a second document"));
  EXPECT_THAT(fault(" " + other + kSettings), HasSubstr("line 2: a second document"));
  EXPECT_THAT(fault(std::string(kSettings) + "  scopes: \"openid\n  lifetime: 5m\n"),
              HasSubstr("line 5: this quote is never closed"));
  EXPECT_EQ(ParseProviders("---\n" + other + kSettings + "---\n")->size(), 2u);
}

TEST(Providers, UrlsNeedNoPortAndCannotAddHeaders) {
  const Result<client::WebUrl> url = client::ParseWebUrl("https://[::1]?a=b");
  EXPECT_THAT((std::vector{url->server.port, url->host, url->path}),
              ElementsAre("443", "[::1]", "/?a=b"));
  for (const char* bad :
       {"https://a/b\r\nc:d", "javascript:alert(1)", "unix://socket", "https://a@b/"})
    EXPECT_FALSE(client::ParseWebUrl(bad).ok()) << bad;
}

TEST(TemporaryPasswords, EndAndCannotBeChanged) {
  const std::string password = auth::TemporaryPassword("secret", 100);
  EXPECT_TRUE(auth::IsTemporaryPassword(password, "secret", 99));
  EXPECT_FALSE(auth::IsTemporaryPassword(password, "secret", 100));
  EXPECT_FALSE(auth::IsTemporaryPassword("9" + password, "secret", 100));
  EXPECT_FALSE(auth::IsTemporaryPassword(password, "another", 99));
  EXPECT_FALSE(auth::IsTemporaryPassword(auth::TemporaryPassword("", 100), "", 99));
}

}  // namespace
}  // namespace cairn::signon::web_token_test

#include "src/services/zookeeper/api/authentication.h"

#include <absl/strings/escaping.h>
#include <openssl/evp.h>

#include "src/services/zookeeper/api/ensemble_harness.h"
#include "src/services/zookeeper/tree/acl.h"

namespace cairn::zookeeper::harness::authentication_test {
namespace {

using enum Error;

std::string Md5(const std::string& text) {
  std::string hash(16, '\0');
  EVP_Digest(text.data(), text.size(), reinterpret_cast<unsigned char*>(hash.data()), nullptr,
             EVP_md5(), nullptr);
  return hash;
}

// `secret` is "USER:REALM:PASSWORD" as the client hashes it.
std::string Response(const std::string& user, const std::string& secret, const std::string& nonce) {
  const auto hex = [](const std::string& text) { return absl::BytesToHexString(Md5(text)); };
  return "username=\"" + user + R"(",realm="r",cnonce="c",digest-uri="u",response=)" +
         hex(hex(Md5(secret) + ":" + nonce + ":c") + ":" + nonce +
             ":00000001:c:auth:" + hex("AUTHENTICATE:u"));
}

class Logins : public EnsembleTest {
 protected:
  Logins() { settings_.options.sasl_users = {{"super", "p"}, {"admin", "p"}, {"app", "p"}}; }

  RawClient& LogIn(size_t member, const std::string& user) {
    RawClient& client = Connect(member);
    const std::string challenge = client.Ask({Op::kSasl, Jute("")}).text();
    const std::string nonce = challenge.substr(challenge.find("nonce=") + 7, 32);
    client.Do({{Op::kSasl, Jute(Response(user, user + ":r:p", nonce))}});
    return client;
  }
};

const Acl kForDigest{{kMayAll, "digest", "owner:hash"}};

TEST_F(Logins, TheSaslUserSuperMatchesOnlySaslEntries) {
  const Acl for_other{{kMayAll, "sasl", "other"}};
  Begin().Do({Create("/digest", "", {}, kForDigest), Create("/sasl", "", {}, for_other),
              Create("/read", "", {}, {{kMayRead, "sasl", "app"}})});
  RawClient& super = LogIn(1, "super");
  for (const Call& call :
       {Get("/digest"), Set("/digest", ""), Create("/digest/a"), Set("/read", "")}) {
    EXPECT_EQ(super.Try(call), kNoAuth) << call.body;
  }
  const Acl own{{kMayAll, "auth", ""}};
  super.Do({Get("/read"),
            Set("/sasl", "x"),
            Create("/sasl/a", "", {}, own),
            Multi({Create("/sasl/b", "", {}, {{kMayAll, "sasl", "third"}}),
                   Create("/sasl/b/c", "", {}, own), Create("/sasl/d", "data", {}, own)}),
            Delete("/sasl/a"),
            {Op::kSetAcl, Jute("/sasl", own, kAnyVersion)}});
  for (const char* const path : {"/sasl", "/sasl/b/c", "/sasl/d"}) {
    EXPECT_EQ(super.Ask({Op::kGetAcl, Jute(path)}).body,
              Jute(Acl{{kMayAll, "sasl", "super"}}, super.StatOf(path)));
  }
  EXPECT_EQ(LogIn(2, "app").Try(Get("/sasl")), kNoAuth);
  super.Do({{Op::kCloseSession}});
}

TEST_F(Logins, ANamedSuperUserPassesAll) {
  settings_.options.super_sasl_users = {"admin"};
  Begin().Do({Create("/a", "", {}, kForDigest)});
  LogIn(1, "admin").Do({Get("/a"), Set("/a", "x")});
  EXPECT_EQ(LogIn(1, "app").Try(Set("/a", "")), kNoAuth);
}

TEST_F(Logins, AclsCanBeSkipped) {
  settings_.options.skip_acl = true;
  Begin().Do({Create("/a", "", {}, kForDigest), Get("/a"), Create("/a/b")});
  EXPECT_FALSE(IsSuperDigest(settings_.options, "super:guess"));
}

TEST_F(Logins, SaslCanBeRequired) {
  settings_.options.require_sasl = true;
  EXPECT_EQ(Begin().Try(Get("/")), kSaslRequired);
  LogIn(0, "app").Do({Get("/")});
}

TEST_F(Logins, OneOfSomeSchemesCanBeRequired) {
  settings_.options.required_schemes = {"sasl", "digest"};
  EXPECT_EQ(Begin().Try(Get("/")), kSaslRequired);
  LogIn(0, "app").Do({Get("/")});
  Connect(0).Do({Digest("a:b"), Get("/")});
}

TEST(Authentication, FollowsItsOptions) {
  Options options;
  options.digest_algorithm = "sha256";
  options.super_digest = "a:Z4OjHqv2jMwGYPk1wIJigr3SJB86gKny0Q1Zrqnrtdg=";
  options.super_subject = "CN=admin";
  options.ensemble_names = {"one"};
  EXPECT_TRUE(Authentication(options, "", "CN=admin").caller().super);
  Authentication client(options, "", "CN=app");
  EXPECT_TRUE(client.AddAuth("ensemble", "one"));
  EXPECT_FALSE(client.AddAuth("ensemble", "two"));
  EXPECT_FALSE(client.caller().super);
  EXPECT_TRUE(client.AddAuth("digest", "a:b"));
  EXPECT_TRUE(client.caller().super);
  options.digest_algorithm = "";
  EXPECT_FALSE(client.AddAuth("digest", "a:b"));
}

TEST(Authentication, TheLoopbackOfIpv6MatchesThatOfIpv4) {
  const Options options;
  const auto passes = [&](const char* host, const char* subnet) {
    return Permits(Jute(Acl{{kMayAll, "ip", subnet}}), Authentication(options, host, "").caller(),
                   kMayWrite);
  };
  EXPECT_TRUE(passes("[::1]", "127.0.0.1"));
  EXPECT_FALSE(passes("[::1]", "10.0.0.0/8"));
  EXPECT_FALSE(passes("[2001:db8::1]", "127.0.0.1"));
  EXPECT_FALSE(passes("[2001:db8::1]", "0.0.0.0/0"));
  std::string shown;
  Authentication(options, "[::1]", "").Describe(JuteWriter(&shown));
  EXPECT_EQ(shown, Jute(1, "ip", "::1"));
}

// The example of RFC 2831.
TEST(Sasl, ChecksPasswordAndNonce) {
  const std::string response =
      R"(charset=utf-8,username="chris",realm="elwood.innosoft.com",nonce="OA6MG9tEQGm2hh",)"
      R"(nc=00000001,cnonce="OA6MHXh6VqTrRk",digest-uri="imap/elwood.innosoft.com",)"
      R"(response=d388dad90d4bbd760a152321f2143af7,qop=auth)";
  const Options options{.sasl_users = {{"chris", "secret"}}};
  EXPECT_EQ(CheckSaslResponse(response, "OA6MG9tEQGm2hh", options).value_or(SaslLogin()).proof,
            "rspauth=ea40f60335c427b5527b84dbabcdfffd");
  EXPECT_FALSE(CheckSaslResponse(response, "another", options));
  EXPECT_FALSE(CheckSaslResponse(response, "OA6MG9tEQGm2hh", {.sasl_users = {{"chris", "x"}}}));
  EXPECT_FALSE(CheckSaslResponse(R"(username="chris",a="\)", "OA6MG9tEQGm2hh", options));
}

TEST(Sasl, EachPartMayBeHashedInLatin1IfItFits) {
  const Options options{.sasl_users = {{"jö", "grün"}, {"jü", "ü€"}}};
  const auto passes = [&](const std::string& user, const std::string& secret) {
    return CheckSaslResponse(Response(user, secret, "n"), "n", options).has_value();
  };
  EXPECT_TRUE(passes("jö", "j\xf6:r:gr\xfcn"));
  EXPECT_TRUE(passes("jö", "jö:r:grün"));
  EXPECT_TRUE(passes("jü", "j\xfc:r:ü€"));
  EXPECT_FALSE(passes("jö", "j\xf6:r:grun"));
}

}  // namespace
}  // namespace cairn::zookeeper::harness::authentication_test

// The stores, proxies and issuers of keys here are scripts on a simulated network.
#include "src/services/s3/link/gateway_link.h"

#include <absl/strings/str_cat.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <list>

#include "src/env/sim/process.h"
#include "src/env/sim/world.h"
#include "src/services/s3/link/amazon_host.h"
#include "src/services/s3/link/key_source.h"
#include "src/services/s3/protocol/encoding.h"
#include "src/services/s3/protocol/times.h"

namespace cairn::s3::gateway_link_test {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

std::string Answer(int status, const std::string& body = "", const std::string& headers = "") {
  return absl::StrCat("HTTP/1.1 ", status, " X\r\n", headers, "Content-Length: ", body.size(),
                      "\r\n\r\n", body);
}

std::string Refusal(int status, const std::string& code, const std::string& headers = "") {
  return Answer(status, "<Error><Code>" + code + "</Code></Error>", headers);
}

bool Has(const std::string& text, const std::string& part) {
  return text.find(part) != std::string::npos;
}

// Answers a whole request. With an empty answer, or one of HTTP/1.0, the connection ends.
using Script = std::function<std::string(const std::string& request)>;

class Conversation final : private env::StreamHandler {
 public:
  Conversation(std::unique_ptr<env::Stream> stream, Script script)
      : stream_(std::move(stream)), script_(std::move(script)) {
    stream_->Start(this);
  }

 private:
  void OnData(std::string_view bytes) override {
    request_ += bytes;
    const size_t end = request_.find("\r\n\r\n"), length = request_.find("content-length: ");
    if (end == std::string::npos ||
        (length < end && request_.size() < end + 4 + std::stoul(request_.substr(length + 16))))
      return;
    const std::string answer = script_(std::exchange(request_, {}));
    const std::string_view all = answer;
    if (!all.empty()) CHECK_EQ(stream_->Write({&all, 1}), all.size());
    if (!answer.starts_with("HTTP/1.1")) stream_.reset();
  }
  void OnWritable() override {}
  void OnClosed(const Status&) override {}

  std::unique_ptr<env::Stream> stream_;
  const Script script_;
  std::string request_;
};

class LinkTest : public ::testing::Test {
 protected:
  LinkTest() {
    world_.network().options().short_write_chance = 0;
    servers_.OnDeath([this] {
      conversations_.clear();
      listeners_.clear();
    });
    client_.OnDeath([this] { links_.clear(); });
    options_.run_turn = [this](env::Duration wait) {
      world_.RunFor(std::min<env::Duration>(wait, env::milliseconds(10)));
    };
    options_.gives_up = [] { return false; };
    options_.note = [](const std::string&) {};
    options_.timeout = env::seconds(300);
    options_.foreign = true;
  }

  void Serve(const std::string& address, const Script& script) {
    const Script noting = [this, script](const std::string& request) {
      requests_.push_back(request);
      times_.push_back(world_.now());
      return script(request);
    };
    listeners_.push_back(
        *servers_.env().network.Listen({address}, [this, noting](std::unique_ptr<env::Stream> s) {
          conversations_.emplace_back(std::move(s), noting);
        }));
  }
  // The last answer is repeated.
  void ServeInTurn(const std::string& address, const std::vector<std::string>& answers) {
    Serve(address, [answers, next = std::make_shared<size_t>(0)](const std::string&) {
      return answers[std::min((*next)++, answers.size() - 1)];
    });
  }

  GatewayLink& Link(std::vector<std::string> variables = {}, bool with_key = true) {
    variables.emplace_back("AWS_ENDPOINT_URL=http://store.test");
    if (with_key)
      variables.insert(variables.end(), {"AWS_ACCESS_KEY_ID=id", "AWS_SECRET_ACCESS_KEY=secret"});
    return *links_.emplace_back(*GatewayLink::Make(client_.env(), variables, options_));
  }
  static Status Put(GatewayLink& link) {
    const auto read = [](uint64_t) -> Result<std::string> { return std::string("bytes"); };
    return link.Call({"PUT", "/bucket/a b"}, {5, Hash(Algorithm::kSha256, "bytes"), read}).status();
  }
  void SetToken(const std::string& token) {
    ASSERT_EQ(env::ReplaceFile(client_.env().files, "/token", token + "\n"), OkStatus());
  }
  int64_t UnixSeconds() const { return servers_.UnixNanos() / 1'000'000'000; }

  std::list<Conversation> conversations_;
  std::vector<std::unique_ptr<env::Listener>> listeners_;
  std::vector<std::unique_ptr<GatewayLink>> links_;
  std::vector<std::string> requests_;
  std::vector<env::Time> times_;
  GatewayLink::Options options_;
  env::sim::World world_{1};
  env::sim::Process& servers_ = world_.AddHost("servers").Start([](env::sim::Process&) {});
  env::sim::Process& client_ = world_.AddHost("client").Start([](env::sim::Process&) {});
};

TEST_F(LinkTest, AllLinksToAStoreWaitOutMinutesWithGrowingPauses) {
  env::Time back;
  Serve("store.test:80", [&](auto&) { return world_.now() < back ? "" : Answer(200); });
  ASSERT_EQ(Put(Link()), OkStatus());
  back = world_.now() + env::seconds(240);
  times_.clear();
  EXPECT_EQ(Put(Link()), OkStatus());
  EXPECT_LT(times_.size(), 30u);
  EXPECT_LT(times_[1] - times_[0], env::milliseconds(150));
  EXPECT_GT(times_[10] - times_[9], env::seconds(10));
  EXPECT_GT(std::chrono::abs((times_[11] - times_[10]) - (times_[10] - times_[9])),
            env::milliseconds(20));
  EXPECT_LT(world_.now() - back, env::seconds(21));
}

TEST_F(LinkTest, AWrongAddressFailsSoonAndSoDoesAStoreThatStaysDown) {
  const auto seconds_to_fail = [&] {
    const env::Time began = world_.now();
    EXPECT_EQ(Put(Link()).code(), StatusCode::kUnavailable);
    return (world_.now() - began) / env::seconds(1);
  };
  EXPECT_LE(seconds_to_fail(), 6);
  bool up = true;
  Serve("store.test:80", [&](auto&) { return up ? Answer(200) : Refusal(503, "SlowDown"); });
  ASSERT_EQ(Put(Link()), OkStatus());
  up = false;
  EXPECT_EQ(seconds_to_fail(), 300);
  EXPECT_EQ(seconds_to_fail(), 2);
}

TEST_F(LinkTest, AnswersWithoutALengthCountAndRetryAfterIsObeyed) {
  ServeInTurn("store.test:80", {"HTTP/1.0 503 X\r\n\r\nbusy", "HTTP/1.1 502 X\r\n\r\nstays open",
                                Refusal(503, "SlowDown", "Retry-After: 7\r\n"),
                                "HTTP/1.0 200 OK\r\n\r\nall of it", Refusal(403, "AccessDenied")});
  GatewayLink& link = Link();
  EXPECT_EQ(link.Call({})->body, "all of it");
  EXPECT_LT(times_[2] - times_[1], env::seconds(2));
  EXPECT_GE(times_[3] - times_[2], env::seconds(7));
  EXPECT_THAT(Put(link).message(), HasSubstr("AccessDenied"));
  EXPECT_EQ(requests_.size(), 5u);
}

TEST_F(LinkTest, ARegionIsLearnedOnceAndATemporaryAddressNever) {
  Serve("store.test:80", [](const std::string& request) {
    if (Has(request, "/north-2/s3/"))
      return Answer(307, "", "Location: http://b.store.test:9/a%20b\r\n");
    return Answer(400, "<Error><Region>north-2</Region></Error>");
  });
  ServeInTurn("b.store.test:9", {Answer(200)});
  GatewayLink& link = Link();
  for (int i = 0; i < 2; ++i) ASSERT_EQ(Put(link), OkStatus());
  const auto first = HasSubstr("host: store.test\r\n");
  const auto moved = AllOf(StartsWith("PUT /a%20b "), HasSubstr("host: b.store.test:9\r\n"),
                           HasSubstr("/north-2/s3/"), HasSubstr("\r\n\r\nbytes"));
  EXPECT_THAT(requests_, ElementsAre(first, first, moved, first, moved));
}

TEST_F(LinkTest, ABucketInTheHostMovesToItsRegion) {
  ServeInTurn("bucket.s3.amazonaws.com:80",
              {Answer(301, "", "x-amz-bucket-region: eu-west-1\r\n")});
  ServeInTurn("bucket.s3.eu-west-1.amazonaws.com:80", {Answer(200)});
  GatewayLink& link =
      Link({"AWS_ENDPOINT_URL=http://s3.amazonaws.com", "AWS_S3_ADDRESSING_STYLE=virtual"});
  ASSERT_EQ(Put(link), OkStatus());
  ASSERT_TRUE(link.Call({"GET", "/bucket", {{"list-type", "2"}}}).ok());
  EXPECT_THAT(requests_, ElementsAre(StartsWith("PUT /a%20b "), HasSubstr("/eu-west-1/s3/"),
                                     StartsWith("GET /?list-type=2 ")));
}

TEST_F(LinkTest, RedirectsEndAndNoneLeadsToALoginPage) {
  ServeInTurn("store.test:80",
              {Answer(302, "", "Location: /login\r\n"), Answer(307, "", "Location: /again\r\n")});
  EXPECT_THAT(Put(Link()).message(), HasSubstr("status 302"));
  EXPECT_EQ(requests_.size(), 1u);
  EXPECT_THAT(Put(Link()).message(), HasSubstr("status 307"));
}

TEST_F(LinkTest, ARedirectTakesNoKeyToAnotherHost) {
  ServeInTurn("store.test:80", {Answer(307, "", "Location: http://otherstore.test/a\r\n")});
  ServeInTurn("otherstore.test:80", {Answer(200)});
  EXPECT_THAT(Put(Link()).message(), HasSubstr("redirects to another host"));
  EXPECT_EQ(requests_.size(), 1u);
}

TEST_F(LinkTest, AWrongClockIsCorrected) {
  client_.host().SetWallClockOffset(std::chrono::hours(24 * 400));
  Serve("store.test:80", [&](const std::string& request) {
    if (Has(request, "x-amz-date: " + AmzTime(UnixSeconds()).substr(0, 4))) return Answer(200);
    return Refusal(403, "RequestTimeTooSkewed", "Date: " + HttpTime(UnixSeconds()) + "\r\n");
  });
  EXPECT_EQ(Put(Link()), OkStatus());
  EXPECT_EQ(requests_.size(), 2u);
}

TEST_F(LinkTest, AProxyGetsWholeUrlsOrATunnelButNothingForOurOwnGateways) {
  ServeInTurn("proxy.test:3128", {Answer(200), Answer(403)});
  ServeInTurn("store.test:80", {Answer(200)});
  const std::string proxy = "ann:p%40ss@proxy.test:3128", login = "Basic " + Base64("ann:p@ss");
  ASSERT_EQ(Put(Link({"http_proxy=" + proxy})), OkStatus());
  EXPECT_THAT(requests_.back(),
              AllOf(StartsWith("PUT http://store.test/bucket/a%20b "), HasSubstr(login)));
  EXPECT_THAT(Put(Link({"AWS_ENDPOINT_URL=https://store.test", "HTTPS_PROXY=" + proxy})).message(),
              AllOf(HasSubstr("proxy answers with status 403"), Not(HasSubstr("ann"))));
  EXPECT_THAT(requests_.back(), AllOf(StartsWith("CONNECT store.test:443 "), HasSubstr(login)));
  options_.foreign = false;
  ASSERT_EQ(Put(Link({"http_proxy=" + proxy})), OkStatus());
  EXPECT_THAT(requests_.back(), StartsWith("PUT /bucket/"));
}

TEST_F(LinkTest, AWebIdentitysKeyIsRenewedInTimeAndOutlastsItsIssuer) {
  int issued = 0;
  bool sts_is_up = true;
  Serve("sts.test:80", [&](const std::string&) {
    if (!sts_is_up) return Answer(503);
    return Answer(200,
                  absl::StrCat("<AssumeRoleWithWebIdentityResponse><Result><Credentials>"
                               "<AccessKeyId>key",
                               ++issued,
                               "</AccessKeyId><SecretAccessKey>s</SecretAccessKey>"
                               "<SessionToken>pass</SessionToken><Expiration>",
                               XmlTime((UnixSeconds() + 3600) * 1000),
                               "</Expiration></Credentials></Result>"
                               "</AssumeRoleWithWebIdentityResponse>"),
                  "Date: " + HttpTime(UnixSeconds()) + "\r\n");
  });
  ServeInTurn("store.test:80", {Answer(200)});
  client_.host().SetWallClockOffset(-std::chrono::hours(5));
  GatewayLink& link = Link({"AWS_WEB_IDENTITY_TOKEN_FILE=/token", "AWS_ROLE_ARN=arn:role/r",
                            "AWS_ENDPOINT_URL_STS=http://sts.test"},
                           /*with_key=*/false);
  EXPECT_THAT(Put(link).message(), AllOf(HasSubstr("cannot get a key"), HasSubstr("/token")));
  const auto put_after = [&](int minutes) {
    world_.RunFor(std::chrono::minutes(minutes));
    requests_.clear();
    EXPECT_EQ(Put(link), OkStatus());
    return requests_;
  };
  const auto with = [](const std::string& key) {
    return AllOf(HasSubstr("Credential=" + key + "/"), HasSubstr("x-amz-security-token: pass"));
  };
  SetToken("first+");
  EXPECT_THAT(
      put_after(0),
      ElementsAre(HasSubstr("RoleArn=arn%3Arole%2Fr&WebIdentityToken=first%2B"), with("key1")));
  EXPECT_THAT(put_after(29), ElementsAre(with("key1")));
  sts_is_up = false;
  EXPECT_THAT(put_after(2), ElementsAre(StartsWith("POST / "), with("key1")));
  EXPECT_THAT(put_after(0), ElementsAre(with("key1")));
  sts_is_up = true;
  SetToken("second");
  EXPECT_THAT(put_after(1), ElementsAre(HasSubstr("WebIdentityToken=second"), with("key2")));
}

TEST_F(LinkTest, AContainersKeyIsReplacedWhenTheStoreRefusesIt) {
  const auto key = [](const std::string& id) {
    return Answer(200, R"({"AccessKeyId":")" + id + R"(","SecretAccessKey":"s","Token":"t"})");
  };
  ServeInTurn("127.0.0.1:81", {key("old"), key("new"), Answer(403, R"({"code":"NoRole"})")});
  const std::string expired = Refusal(400, "ExpiredToken");
  ServeInTurn("store.test:80", {expired, Answer(200), expired});
  SetToken("pod");
  GatewayLink& link = Link({"AWS_CONTAINER_CREDENTIALS_FULL_URI=http://127.0.0.1:81/v1/keys",
                            "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE=/token"},
                           /*with_key=*/false);
  EXPECT_EQ(Put(link), OkStatus());
  const auto asked = AllOf(StartsWith("GET /v1/keys "), HasSubstr("authorization: pod\r\n"));
  EXPECT_THAT(requests_, ElementsAre(asked, HasSubstr("Credential=old/"), asked,
                                     HasSubstr("Credential=new/")));
  EXPECT_THAT(Put(link).message(), HasSubstr("NoRole"));
}

TEST(KeySourceTest, ATokenGoesOnlyWhereItBelongs) {
  const auto issuer = [](const char* store, const std::vector<std::string>& variables) {
    GatewayLink::Options options;
    options.foreign = true;
    const auto source = KeySource::Make(variables, *client::ParseWebUrl(store), options);
    return source.ok() ? source->issuer()->host : source.status().message();
  };
  const std::vector<std::string> web = {"AWS_WEB_IDENTITY_TOKEN_FILE=/t", "AWS_ROLE_ARN=r"};
  EXPECT_EQ(issuer("https://s3.eu-west-1.amazonaws.com", web), "sts.eu-west-1.amazonaws.com");
  EXPECT_EQ(issuer("https://store.test:9000", web), "store.test:9000");
  EXPECT_THAT(issuer("http://store.test", web), HasSubstr("who may get the token"));
  EXPECT_THAT(
      issuer("https://store.test", {web[0], "AWS_ROLE_ARN=arn:aws:iam::111122223333:role/r"}),
      HasSubstr("who may get the token"));
  const std::string uri = "AWS_CONTAINER_CREDENTIALS_FULL_URI=";
  for (const std::string host : {"169.254.170.23", "[fd00:ec2::23]", "localhost"})
    EXPECT_EQ(issuer("https://store.test", {uri + "http://" + host + "/v1"}), host);
  EXPECT_THAT(issuer("https://store.test", {uri + "http://a.test"}), HasSubstr("needs https://"));
  EXPECT_THAT(issuer("https://store.test", {}), HasSubstr("set AWS_ACCESS_KEY_ID"));
}

TEST(ProxyTest, NoProxyNamesDomainsNetworksAndPorts) {
  const auto is_direct = [](const std::string& host, const std::string& exempt) {
    const std::vector<std::string> variables = {"HTTPS_PROXY=p.test:1", "no_proxy=" + exempt};
    return !ProxyFor(client::ParseWebUrl("https://" + host)->server, variables)->has_value();
  };
  for (const char* exempt : {"*", "x, B.test", ".b.test", "*.b.test", "a.b.test:443"})
    EXPECT_TRUE(is_direct("a.b.test", exempt)) << exempt;
  for (const char* exempt : {"", ".", "est", "x.a.b.test", "a.b.test:80", "10.0.0.0/8"})
    EXPECT_FALSE(is_direct("a.b.test", exempt)) << exempt;
  EXPECT_TRUE(is_direct("10.1.2.3", "10.0.0.0/15"));
  EXPECT_FALSE(is_direct("10.2.2.3", "10.0.0.0/15,2.3,::/0"));
  EXPECT_TRUE(is_direct("[fd00::1]:9", "[fd00::1]:9"));
  EXPECT_TRUE(is_direct("127.0.0.2", ""));
  const std::vector<std::string> socks = {"HTTPS_PROXY=socks5://ann:hush@p.test"};
  EXPECT_THAT(ProxyFor(client::ParseWebUrl("https://a.test")->server, socks).status().message(),
              AllOf(HasSubstr("http://HOST:PORT"), Not(HasSubstr("hush"))));
}

TEST(AmazonHostTest, ItKnowsTheFormsOfEndpoints) {
  const auto parts = [](const std::string& front) {
    const auto host = AmazonHost::Of(front + ".amazonaws.com");
    return host ? host->bucket + " " + host->region + " " + host->InRegion("r") : "none";
  };
  EXPECT_EQ(parts("s3"), "  s3.r.amazonaws.com");
  EXPECT_EQ(parts("my.s3.b.s3.eu-west-1"), "my.s3.b eu-west-1 s3.r.amazonaws.com");
  EXPECT_EQ(parts("b.s3-eu-west-1"), "b eu-west-1 s3.r.amazonaws.com");
  EXPECT_EQ(parts("s3-fips.dualstack.us-east-2"), " us-east-2 s3-fips.dualstack.r.amazonaws.com");
  EXPECT_EQ(parts("b.s3-accelerate"), "b  ");
  EXPECT_EQ(parts("bucket.vpce-1a.s3.us-east-1.vpce"), " us-east-1 ");
  for (const char* other : {"s3-proxy-1.us-east-1.elb", "s3-a-1.elb.us-east-1", "ec2-1.compute-1"})
    EXPECT_EQ(parts(other), "none");
  EXPECT_FALSE(AmazonHost::Of("b.s3.example.com"));
}

}  // namespace
}  // namespace cairn::s3::gateway_link_test

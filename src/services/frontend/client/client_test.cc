#include "src/services/frontend/client/client.h"

#include <gtest/gtest.h>

#include "src/base/proto.h"
#include "src/net/http/test_server.h"
#include "src/services/frontend/client/endpoint_list.h"

namespace cairn::client::client_test {
namespace {

// The server gives out the tokens "1", "2" and so on, and accepts only `valid_`.
class ClientTest : public http::testing::ServerTest {
 protected:
  void SetUp() override {
    options_.metadata = {"token", "authorization"};
    ServerTest::SetUp();
    server_->HandleUnary("/etcdserverpb.Auth/Authenticate",
                         [this](const http::CallInfo&, std::string_view, http::UnaryCall call) {
                           if (!refusal_.ok()) return call.Fail(refusal_);
                           std::string answer;
                           ProtoWriter(&answer).Bytes(2, std::to_string(++logins_));
                           call.Reply(answer);
                         });
    server_->HandleUnary(
        "/t.T/Secret", [this](const http::CallInfo& info, std::string_view, http::UnaryCall call) {
          if (info.metadata[0] == valid_) return call.Reply("secret");
          call.Fail({StatusCode::kUnauthenticated, "bad token"});
        });
    server_->HandleHttp("/secret", [this](const http::HttpRequest& request, http::HttpCall call) {
      call.Reply(request.metadata[1] == valid_ ? 200 : 401, "text/plain", "page");
    });
    Options options;
    options.user = "ann";
    options.command_timeout = env::seconds(20);
    dialer_ = *Dialer::Create(world_.env(), options);
    client_.emplace(*dialer_, *membership::ParseUrl("http://" + address_.text));
  }

  // These return the answer or the error's message.
  std::string Ask() {
    std::string got;
    client_->Call("/t.T/Secret", "", [&](const Result<std::string>& answer) {
      got = answer.ok() ? *answer : answer.status().message();
    });
    EXPECT_TRUE(Until([&] { return !got.empty(); }));
    return got;
  }
  std::string Get(const std::string& path) {
    std::string got;
    client_->Get(path, [&](const Result<http::ClientAnswer>& answer) {
      got = answer.ok() ? std::to_string(answer->status) + " " + answer->body
                        : answer.status().message();
    });
    EXPECT_TRUE(Until([&] { return !got.empty(); }));
    return got;
  }

  int logins_ = 0;
  std::string valid_ = "1";
  Status refusal_;
  std::unique_ptr<Dialer> dialer_;
  std::optional<client::Client> client_;
};

TEST_F(ClientTest, ASilentStreamLastsAsLongAsTheServerAnswers) {
  int probes = 0;
  std::vector<http::UnaryCall> unanswered;
  server_->HandleUnary("/grpc.health.v1.Health/Check",
                       [&](const http::CallInfo&, std::string_view, http::UnaryCall call) {
                         if (++probes > 1) return unanswered.push_back(call);
                         call.Fail({StatusCode::kPermissionDenied, "any answer will do"});
                       });
  Options options;
  options.dial_timeout = env::seconds(20);
  options.command_timeout = env::milliseconds(200);
  const auto dialer = *Dialer::Create(world_.env(), options);
  client::Client client(*dialer, client_->endpoint());
  std::optional<Status> end;
  client.Stream(
      "/t.T/Record", "", client::Client::Requests::kOpen, [](std::string_view) {},
      [&](const Status& status) { end = status; });
  ASSERT_TRUE(Until([&] { return end.has_value(); }));
  EXPECT_EQ(*end, Status(StatusCode::kDeadlineExceeded, "the server has stopped answering"));
  EXPECT_TRUE(Until([&] { return probes == 2; }));
}

TEST_F(ClientTest, ARefusedTokenIsRenewedOnce) {
  EXPECT_EQ(Ask(), "secret");
  EXPECT_EQ(Get("/secret"), "200 page");
  valid_ = "2";
  EXPECT_EQ(Ask(), "secret");
  valid_ = "3";
  EXPECT_EQ(Get("/secret"), "200 page");
  valid_ = "none";
  EXPECT_EQ(Ask(), "bad token");
  EXPECT_EQ(Get("/secret"), "401 page");
  EXPECT_EQ(logins_, 5);
}

TEST_F(ClientTest, AFailedLoginFailsTheCallUnlessAuthenticationIsOff) {
  refusal_ = {StatusCode::kInvalidArgument, "wrong password"};
  EXPECT_EQ(Ask(), "wrong password");
  refusal_ = {StatusCode::kFailedPrecondition, "etcdserver: authentication is not enabled"};
  valid_ = "";
  EXPECT_EQ(Ask(), "secret");
  EXPECT_EQ(Get("/stream"), "200 onetwothree");
}

TEST_F(ClientTest, AStreamOutlivesItsTokenAndEndsWithTheServer) {
  std::string got;
  std::optional<Status> end;
  client_->Stream(
      "/t.T/Bidi", "hello", client::Client::Requests::kOpen,
      [&](std::string_view message) { got = message; },
      [&](const Status& status) { end = status; });
  ASSERT_TRUE(Until([&] { return got == "hello"; }));
  valid_ = "2";
  EXPECT_EQ(Ask(), "secret");
  EXPECT_FALSE(end);
  server_.reset();
  ASSERT_TRUE(Until([&] { return end.has_value(); }));
  EXPECT_EQ(end->code(), StatusCode::kUnavailable);
}

// All three endpoints lead to the one server, which gives the answers in `script_` in turn.
class EndpointListTest : public ClientTest {
 protected:
  void SetUp() override {
    ClientTest::SetUp();
    server_->HandleUnary(
        "/t.T/Script", [this](const http::CallInfo&, std::string_view, http::UnaryCall call) {
          const StatusCode code = calls_ < script_.size() ? script_[calls_] : StatusCode::kAborted;
          const std::string number = std::to_string(++calls_);
          code == StatusCode::kOk ? call.Reply(number) : call.Fail({code, number});
        });
    Options options = dialer_->options();
    options.endpoints.assign(3, client_->endpoint());
    to_three_ = *Dialer::Create(world_.env(), options);
    endpoints_.emplace(*to_three_);
  }

  std::string Search(size_t rounds, env::Duration timeout = {}) {
    const auto final_error = [](const Status& why) {
      return why.code() == StatusCode::kNotFound ? std::optional(why) : std::nullopt;
    };
    std::string got;
    endpoints_->Ask(UnaryAttempt("/t.T/Script", ""), {final_error, {rounds, timeout}},
                    [&](const Result<std::string>& answer) {
                      got = answer.ok() ? *answer : answer.status().message();
                    });
    EXPECT_TRUE(Until([&] { return !got.empty(); }));
    return got;
  }

  std::vector<StatusCode> script_;
  size_t calls_ = 0;
  std::unique_ptr<Dialer> to_three_;
  std::optional<EndpointList> endpoints_;
};

TEST_F(EndpointListTest, ItStaysWithTheEndpointThatAnswers) {
  script_ = {StatusCode::kUnavailable, StatusCode::kOk, StatusCode::kNotFound, StatusCode::kOk};
  EXPECT_EQ(Search(1), "2");
  EXPECT_EQ(Search(1), "3");
  EXPECT_EQ(Search(1), "4");
  EXPECT_TRUE(endpoints_->has_current());
  EXPECT_EQ(logins_, 2);
}

TEST_F(EndpointListTest, ItGivesUpAfterItsRoundsWithEachLastError) {
  const std::string url = client_->endpoint().text;
  EXPECT_EQ(Search(2), url + ": 4; " + url + ": 5; " + url + ": 6");
  EXPECT_FALSE(endpoints_->has_current());
}

TEST_F(EndpointListTest, WithPatienceItGoesOnAfterAPause) {
  script_ = {StatusCode::kAborted, StatusCode::kAborted, StatusCode::kAborted, StatusCode::kOk};
  const env::Time began = world_.env().executor.NowExact();
  EXPECT_EQ(Search(1, env::seconds(60)), "4");
  EXPECT_GE(world_.env().executor.NowExact() - began, env::milliseconds(250));
}

TEST_F(EndpointListTest, ARefusalIsNamedBeforeAnOutage) {
  script_ = {StatusCode::kUnavailable, StatusCode::kAborted, StatusCode::kUnavailable};
  const std::string url = client_->endpoint().text;
  EXPECT_EQ(Search(1), url + ": 2; " + url + ": 1; " + url + ": 3");
}

TEST_F(EndpointListTest, AStreamBeginsAgainAtTheNextEndpoint) {
  int streams = 0;
  const auto read = [&](std::string_view, bool is_first) {
    streams += is_first ? 1 : 0;
    return streams < 2 ? Status(StatusCode::kUnavailable, "not here") : OkStatus();
  };
  std::optional<Status> end;
  endpoints_->Ask(StreamAttempt("/t.T/Bidi", "hello", client::Client::Requests::kOpen, read), {},
                  [&](const Result<std::string>& answer) { end = answer.status(); });
  ASSERT_TRUE(Until([&] { return end.has_value(); }));
  EXPECT_EQ(*end, OkStatus());
  EXPECT_EQ(streams, 2);
}

TEST_F(ClientTest, AMissingCertificateIsNamedByItsFlag) {
  Options options;
  options.ca_file = "/no/such/file";
  EXPECT_TRUE(Dialer::Create(world_.env(), options).status().message().starts_with("--cacert: "));
}

}  // namespace
}  // namespace cairn::client::client_test

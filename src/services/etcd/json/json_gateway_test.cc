// The gateway over the real front end. The test implements the services.
#include "src/services/etcd/json/json_gateway.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "proto/etcd/rpc.pb.h"
#include "src/base/random.h"
#include "src/net/http/test_server.h"
#include "src/services/frontend/etcd/metadata.h"

namespace cairn::etcd::json_gateway_test {
namespace {

using http::testing::Frame;
using http::testing::Headers;
using http::testing::Hello;
using http::testing::kData;
using http::testing::kEndStream;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::StartsWith;

constexpr std::string_view kWatch = R"({"create_request":{}})";

bool IsMessage(const std::string& event) { return event.starts_with("message "); }

class GatewayTest : public http::testing::ServerTest {
 protected:
  void SetUp() override {
    options_.metadata.assign(kMetadataNames.begin(), kMetadataNames.end());
    ServerTest::SetUp();
    slices_ = std::make_shared<frontend::SliceQueue>(world_.loop());
    gateway_ = std::make_unique<JsonGateway>(*server_, slices_);
    server_->HandleUnary(
        "/etcdserverpb.KV/Range",
        [this](const http::CallInfo& info, std::string_view message, http::UnaryCall call) {
          token_ = info.metadata[kAuthorization];
          path_ = info.path;
          EXPECT_TRUE(request_.ParseFromArray(message.data(), static_cast<int>(message.size())));
          held_.push_back(call);
        });
    server_->HandleStream("/etcdserverpb.Watch/Watch",
                          [this](const http::CallInfo& info, http::StreamCall call) {
                            token_ = info.metadata[kAuthorization];
                            recorded_ = call;
                            return std::make_unique<Recording>(&events_, call);
                          });
  }
  std::unique_ptr<http::testing::RawClient> Post(std::string_view path, std::string_view body,
                                                 std::string_view more = "",
                                                 std::string_view method = "POST") {
    auto raw = Raw();
    raw->parse = false;
    raw->Send(std::string(method) + " " + std::string(path) + " HTTP/1.1\r\nHost: x\r\n" +
              std::string(more) + "Content-Length: " + std::to_string(body.size()) + "\r\n\r\n" +
              std::string(body));
    return raw;
  }
  std::string Answer(http::testing::RawClient& raw) {
    EXPECT_TRUE(Until([&] {
      const size_t head = raw.received.find("\r\n\r\n");
      if (head == std::string::npos) return false;
      const size_t length = raw.received.find("Content-Length: ");
      if (length > head) return raw.received.ends_with("\r\n0\r\n\r\n");
      return raw.received.size() >= head + 4 + std::stoul(raw.received.substr(length + 16));
    })) << raw.received;
    return raw.received;
  }
  std::string Ask(std::string_view path, std::string_view body, std::string_view method = "POST") {
    auto raw = Post(path, body, "", method);
    return Answer(*raw);
  }

  std::shared_ptr<frontend::SliceQueue> slices_;
  std::unique_ptr<JsonGateway> gateway_;
  etcdserverpb::RangeRequest request_;
  std::string token_, path_;
};

TEST_F(GatewayTest, UnaryCall) {
  for (const char* path : {"/v3/kv/range", "/v3beta/kv/range"}) {
    auto raw = Post(path, R"({"key":"Zm9v","limit":"7"})", "Authorization: secret\r\n");
    ASSERT_TRUE(Until([&] { return !held_.empty(); }));
    EXPECT_EQ(token_, "secret");
    EXPECT_EQ(path_, "/etcdserverpb.KV/Range");
    EXPECT_EQ(request_.key(), "foo");
    EXPECT_EQ(request_.limit(), 7);
    etcdserverpb::RangeResponse response;
    response.add_kvs()->set_key("foo");
    response.set_count(1);
    held_[0].Reply(response.SerializeAsString());
    const std::string answer = Answer(*raw);
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 200 OK\r\n"));
    EXPECT_THAT(answer, HasSubstr("Content-Type: application/json\r\n"));
    EXPECT_THAT(answer, EndsWith(R"({"kvs":[{"key":"Zm9v"}],"count":"1"})"));
    held_.clear();
  }
  EXPECT_EQ(Handled("/etcdserverpb.KV/Range", StatusCode::kOk), 2u);
}

TEST_F(GatewayTest, NoBodyIsAnEmptyMessageAndWhatFollowsIsIgnored) {
  for (const char* body : {"", "{}", "null", "  {} {\"key\":", "{}garbage"}) {
    auto raw = Post("/v3/kv/range", body);
    ASSERT_TRUE(Until([&] { return !held_.empty(); })) << body;
    EXPECT_EQ(request_.ByteSizeLong(), 0u);
    held_[0].Reply("");
    EXPECT_THAT(Answer(*raw), EndsWith("\r\n\r\n{}"));
    held_.clear();
  }
}

TEST_F(GatewayTest, ErrorsHaveTheirHttpStatus) {
  const std::vector<std::pair<StatusCode, std::string>> cases = {
      {StatusCode::kCancelled, "408 "},          {StatusCode::kUnknown, "500 "},
      {StatusCode::kInvalidArgument, "400 "},    {StatusCode::kDeadlineExceeded, "504 "},
      {StatusCode::kNotFound, "404 "},           {StatusCode::kAlreadyExists, "409 "},
      {StatusCode::kPermissionDenied, "403 "},   {StatusCode::kResourceExhausted, "429 "},
      {StatusCode::kFailedPrecondition, "400 "}, {StatusCode::kAborted, "409 "},
      {StatusCode::kOutOfRange, "400 "},         {StatusCode::kUnimplemented, "501 "},
      {StatusCode::kInternal, "500 "},           {StatusCode::kUnavailable, "503 "},
      {StatusCode::kDataLoss, "500 "},           {StatusCode::kUnauthenticated, "401 "}};
  for (const auto& [code, http_status] : cases) {
    auto raw = Post("/v3/kv/range", "{}");
    ASSERT_TRUE(Until([&] { return !held_.empty(); }));
    held_[0].Fail(Status(code, "etcdserver: \"no\""));
    const std::string answer = Answer(*raw);
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 " + http_status));
    EXPECT_THAT(answer,
                EndsWith(R"({"error":"etcdserver: \"no\"","message":"etcdserver: \"no\"","code":)" +
                         std::to_string(static_cast<int>(code)) + "}"));
    held_.clear();
  }
}

TEST_F(GatewayTest, InvalidRequestsAreRefused) {
  for (const char* body :
       {"{", "nonsense", "[]", "{\"key\":1}", "{\"key\":\"\xff\"}", "\"x\"", "{'key':1}"}) {
    const std::string answer = Ask("/v3/kv/range", body);
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 400 ")) << body;
    EXPECT_THAT(answer, HasSubstr("\"code\":3}")) << body;
  }
  EXPECT_THAT(Ask("/v3/kv/range", std::string(100'000, '[')), StartsWith("HTTP/1.1 400 "));
  std::string deep;
  for (int i = 0; i < 100'000; ++i) deep += "{\"a\":";
  EXPECT_THAT(Ask("/v3/kv/range", deep), StartsWith("HTTP/1.1 400 "));
  EXPECT_THAT(Ask("/v3/kv/nothing", "{}"), StartsWith("HTTP/1.1 404 "));
  EXPECT_THAT(Ask("/v3/", "{}"), StartsWith("HTTP/1.1 404 "));
  EXPECT_THAT(Ask("/v2/kv/range", "{}"), StartsWith("HTTP/1.1 404 "));
  EXPECT_THAT(Ask("/v3/kv/range", "", "GET"), StartsWith("HTTP/1.1 405 "));
  EXPECT_THAT(held_, IsEmpty());
  // This method is part of the API but is not served here.
  const std::string answer = Ask("/v3/auth/enable", "{}");
  EXPECT_THAT(answer, StartsWith("HTTP/1.1 501 "));
  EXPECT_THAT(answer, HasSubstr("\"code\":12}"));
  ExpectHealthy();
}

TEST_F(GatewayTest, ALongAnswerIsTurnedIntoJsonPieceByPiece) {
  etcdserverpb::RangeResponse response;
  response.mutable_header()->set_revision(5);
  for (int i = 0; i < 100; ++i) {
    auto* kv = response.add_kvs();
    kv->set_key("key" + std::to_string(i));
    kv->set_value(std::string(1000, 'v'));
  }
  response.set_count(100);
  const std::string bytes = response.SerializeAsString();
  auto raw = Post("/v3/kv/range", "{}");
  ASSERT_TRUE(Until([&] { return !held_.empty(); }));
  held_[0].Begin(bytes.size());
  size_t most_unsent = 0;
  for (size_t at = 0; at < bytes.size(); at += 777) {
    most_unsent = std::max(most_unsent, held_[0].Send(bytes.substr(at, 777)));
    ASSERT_TRUE(Until([&] { return held_[0].unsent_bytes() == 0; }));
  }
  EXPECT_GT(most_unsent, 500u);
  const std::string answer = Answer(*raw);
  EXPECT_THAT(answer, HasSubstr("Transfer-Encoding: chunked"));
  // The joined chunks must equal the answer in one piece.
  std::string body;
  for (size_t at = answer.find("\r\n\r\n") + 4;;) {
    const size_t size = std::stoul(answer.substr(at), nullptr, 16);
    if (size == 0) break;
    at = answer.find("\r\n", at) + 2;
    body += answer.substr(at, size);
    at += size + 2;
  }
  JsonSchema schema;
  std::string expected;
  ASSERT_TRUE(AppendJson(*schema.Of(response.descriptor()), bytes, &expected));
  EXPECT_EQ(body, expected);
}

TEST_F(GatewayTest, ALongAnswerThatFailsIsSeenToBreakOff) {
  auto raw = Post("/v3/kv/range", "{}");
  ASSERT_TRUE(Until([&] { return !held_.empty(); }));
  held_[0].Begin(1000);
  etcdserverpb::RangeResponse response;
  response.add_kvs()->set_key("foo");
  held_[0].Send(response.SerializeAsString());
  held_[0].Fail(Status(StatusCode::kDataLoss, "a damaged file"));
  ASSERT_TRUE(Until([&] { return raw->closed; }));
  EXPECT_THAT(raw->received, EndsWith("{\"kvs\":[{\"key\":\"Zm9v\"}\r\n"));
  ExpectHealthy();
}

TEST_F(GatewayTest, WatchIsALineAndAChunkForEachMessage) {
  auto raw = Post("/v3/watch", R"({"create_request":{"key":"Zm9v","watch_id":"1"}}
                                  {"create_request":{"key":"YmFy"}})",
                  "Authorization: secret\r\n");
  ASSERT_TRUE(Until([&] { return events_.size() == 3; }));
  EXPECT_EQ(token_, "secret");
  etcdserverpb::WatchRequest request;
  request.mutable_create_request()->set_key("foo");
  request.mutable_create_request()->set_watch_id(1);
  etcdserverpb::WatchRequest second;
  second.mutable_create_request()->set_key("bar");
  EXPECT_THAT(events_, ElementsAre("message " + request.SerializeAsString(),
                                   "message " + second.SerializeAsString(), "half-close"));
  EXPECT_EQ(raw->received, "");
  etcdserverpb::WatchResponse response;
  response.set_created(true);
  recorded_.Send(response.SerializeAsString());
  const std::string first = "{\"result\":{\"created\":true}}\n";
  ASSERT_TRUE(Until([&] { return raw->received.ends_with(first + "\r\n"); }));
  EXPECT_THAT(raw->received, HasSubstr("\r\nTransfer-Encoding: chunked\r\n\r\n1c\r\n" + first));
  response.clear_created();
  auto* event = response.add_events();
  event->set_type(mvccpb::Event::DELETE);
  event->mutable_kv()->set_key("foo");
  recorded_.Send(response.SerializeAsString());
  ASSERT_TRUE(Until([&] {
    return raw->received.ends_with(
        "{\"result\":{\"events\":[{\"type\":\"DELETE\",\"kv\":{\"key\":\"Zm9v\"}}]}}\n\r\n");
  }));
  // A client that disconnects ends the call.
  EXPECT_FALSE(recorded_.cancelled());
  raw.reset();
  ASSERT_TRUE(Until([&] { return events_.back() == "destroyed"; }));
  EXPECT_TRUE(recorded_.cancelled());
  ExpectHealthy();
}

TEST_F(GatewayTest, AStreamThatEnds) {
  auto raw = Post("/v3/watch", kWatch);
  ASSERT_TRUE(Until([&] { return events_.size() == 2; }));
  EXPECT_EQ(events_.back(), "half-close");
  recorded_.Finish(OkStatus());
  EXPECT_THAT(Answer(*raw), StartsWith("HTTP/1.1 200 OK"));

  raw = Post("/v3/watch", kWatch);
  ASSERT_TRUE(Until([&] { return !recorded_.cancelled(); }));
  recorded_.Finish(Status(StatusCode::kUnavailable, "etcdserver: no leader"));
  const std::string answer = Answer(*raw);
  EXPECT_THAT(answer, StartsWith("HTTP/1.1 503 "));
  EXPECT_THAT(answer, HasSubstr(R"({"error":{"grpc_code":14,"http_code":503,)"
                                R"("message":"etcdserver: no leader",)"
                                R"("http_status":"Service Unavailable"}})"));

  raw = Post("/v3/watch", kWatch);
  ASSERT_TRUE(Until([&] { return !recorded_.cancelled(); }));
  recorded_.Send("");
  recorded_.Finish(Status(StatusCode::kUnavailable, "etcdserver: no leader"));
  EXPECT_THAT(Answer(*raw), StartsWith("HTTP/1.1 200 OK"));
  EXPECT_THAT(raw->received, HasSubstr("{\"result\":{}}\n"));
  EXPECT_THAT(raw->received, HasSubstr("{\"error\":{\"grpc_code\":14"));
}

TEST_F(GatewayTest, AStreamWhoseBodyIsWrong) {
  EXPECT_THAT(Ask("/v3/watch", "{\"create_request\":1}"), StartsWith("HTTP/1.1 400 "));
  EXPECT_THAT(events_, IsEmpty());
  EXPECT_THAT(Ask("/v3/watch", "{} {"), StartsWith("HTTP/1.1 400 "));
  EXPECT_THAT(events_, ElementsAre("message ", "cancelled", "destroyed"));
}

// A client may leave the body open to send more requests later.
TEST_F(GatewayTest, AWatchBeginsWithItsFirstObject) {
  const std::string second = R"( {"progress_request":{}})";
  auto raw = Raw();
  raw->parse = false;
  raw->Send("POST /v3/watch HTTP/1.1\r\nHost: x\r\nContent-Length: " +
            std::to_string(kWatch.size() + second.size()) + "\r\n\r\n" + std::string(kWatch));
  ASSERT_TRUE(Until([&] { return events_.size() == 1; }));
  recorded_.Send("");
  ASSERT_TRUE(Until([&] { return raw->received.find("{\"result\":{}}\n") != std::string::npos; }));
  raw->Send(second);
  ASSERT_TRUE(Until([&] { return events_.back() == "half-close"; }));
  EXPECT_EQ(std::ranges::count_if(events_, IsMessage), 2);
  recorded_.Finish(OkStatus());
  EXPECT_THAT(Answer(*raw), EndsWith("\r\n0\r\n\r\n"));
  raw.reset();
  ExpectHealthy();
}

TEST_F(GatewayTest, AWatchOverHttp2BeginsWithItsFirstObjectToo) {
  auto raw = Raw();
  raw->Send(
      Hello() +
      Headers(
          1,
          {{":method", "POST"}, {":scheme", "http"}, {":path", "/v3/watch"}, {":authority", "a"}}) +
      Frame(kData, 0, 1, kWatch));
  ASSERT_TRUE(Until([&] { return events_.size() == 1; }));
  recorded_.Send("");
  ASSERT_TRUE(Until([&] { return raw->frames.Data(1) == "{\"result\":{}}\n"; }));
  raw->Send(Frame(kData, kEndStream, 1, kWatch));
  ASSERT_TRUE(Until([&] { return events_.back() == "half-close"; }));
  EXPECT_EQ(std::ranges::count_if(events_, IsMessage), 2);
  raw.reset();
  ExpectHealthy();
}

TEST_F(GatewayTest, AnOpenBodyThatGoesWrongEndsItsWatch) {
  auto raw = Raw();
  raw->parse = false;
  raw->Send("POST /v3/watch HTTP/1.1\r\nHost: x\r\nContent-Length: 1000\r\n\r\n" +
            std::string(kWatch));
  ASSERT_TRUE(Until([&] { return events_.size() == 1; }));
  recorded_.Send("");
  raw->Send("}");
  EXPECT_THAT(Answer(*raw), HasSubstr("syntax error"));
  EXPECT_EQ(events_.back(), "destroyed");
  ASSERT_TRUE(Until([&] { return raw->closed; }));
  EXPECT_EQ(raw->received.find("HTTP/1.1 ", 1), std::string::npos) << "it was asked once";
  raw.reset();
  ExpectHealthy();
}

// The request half ends with the body, so no answer would ever come.
TEST_F(GatewayTest, ABodyThatAsksForNoWatchIsRefused) {
  for (const char* body : {"", "null", "{}", R"({"cancel_request":{"watch_id":"1"}})",
                           R"({"request_union":{"create_request":{"key":"Zm9v"}}})"}) {
    const std::string answer = Ask("/v3/watch", body);
    EXPECT_THAT(answer, StartsWith("HTTP/1.1 400 ")) << body;
    EXPECT_THAT(answer, HasSubstr("create_request")) << body;
  }
  EXPECT_THAT(Ask("/v3/watch", R"({"request_union":{}})"),
              HasSubstr(R"(within \"request_union\")"));
  ExpectHealthy();
}

// Each turn reads only a part of the body, so other requests do not wait.
TEST_F(GatewayTest, ALargeBodyIsReadInSlices) {
  std::string body = R"({"key":"Zm9v","x":[)";
  for (int i = 0; i < 500'000; ++i) body += "1,";
  body += "1]}";
  auto raw = Post("/v3/kv/range", body);
  int others = 0;
  while (held_.empty()) {
    EXPECT_THAT(Ask("/v3/nothing", "{}"), StartsWith("HTTP/1.1 404 "));
    ++others;
    ASSERT_LT(others, 10'000);
  }
  EXPECT_GT(others, 1);
  EXPECT_EQ(request_.key(), "foo");
  held_[0].Reply("");
  EXPECT_THAT(Answer(*raw), StartsWith("HTTP/1.1 200 OK"));
}

// With HTTP/2, the original body is gone before it is read completely.
TEST_F(GatewayTest, ALargeBodyOverHttp2IsReadInSlicesToo) {
  const std::string body =
      R"({"key":"Zm9v","x":")" + std::string(20'000, 'x') + R"(","range_end":"Zm9w"})";
  auto raw = Raw();
  raw->Send(Hello() +
            Headers(1, {{":method", "POST"},
                        {":scheme", "http"},
                        {":path", "/v3/kv/range"},
                        {":authority", "a"}}) +
            Frame(kData, 0, 1, body.substr(0, 16'000)) +
            Frame(kData, kEndStream, 1, body.substr(16'000)));
  ASSERT_TRUE(Until([&] { return !held_.empty(); }));
  EXPECT_EQ(request_.key(), "foo");
  EXPECT_EQ(request_.range_end(), "fop");
  held_[0].Reply("");
  ASSERT_TRUE(Until([&] { return raw->frames.Data(1) == "{}"; }));
}

class ImpatientGatewayTest : public GatewayTest {
 protected:
  ImpatientGatewayTest() { options_.half_closed_timeout = env::milliseconds(50); }
};

TEST_F(ImpatientGatewayTest, AClientThatGoesAwayEndsTheReadingOfItsBodyToo) {
  slices_->Close();  // reading takes longer than the client waits
  auto raw = Post("/v3/kv/range", R"({"x":[)" + std::string(1'000'000, ' ') + "]}");
  ASSERT_TRUE(Until([&] { return slices_->waiting() > 0; }));
  raw.reset();
  ASSERT_TRUE(Until([&] { return slices_->waiting() == 0; }));
  EXPECT_THAT(held_, IsEmpty());
  ExpectHealthy();
}

TEST_F(GatewayTest, AClientThatGoesAwayEndsItsUnaryCallToo) {
  auto raw = Post("/v3/kv/range", "{}");
  ASSERT_TRUE(Until([&] { return !held_.empty(); }));
  EXPECT_FALSE(held_[0].cancelled());
  raw.reset();
  ASSERT_TRUE(Until([&] { return held_[0].cancelled(); }));
  held_[0].Reply("nobody");
  ExpectHealthy();
}

// Whatever the body contains, either the service gets a valid message or the client gets an error.
TEST_F(GatewayTest, MutatedBodiesHarmNobody) {
  int served = 0;
  server_->HandleUnary("/etcdserverpb.KV/Txn", [&](const http::CallInfo&, std::string_view message,
                                                   http::UnaryCall call) {
    etcdserverpb::TxnRequest request;
    EXPECT_TRUE(request.ParseFromArray(message.data(), static_cast<int>(message.size())));
    ++served;
    call.Reply("");
  });
  const std::string good =
      R"({"compare":[{"key":"Zm9v","target":"CREATE","create_revision":"0"}],"success":[)"
      R"({"request_put":{"key":"Zm9v","value":"YmFy","lease":"123","prev_kv":true}},)"
      R"({"requestTxn":{"failure":[{"request_range":{"key":"AA==","limit":1e2}}]}}],"x":null})";
  Random random(11);
  auto raw = Raw();
  raw->parse = false;
  constexpr int kBodies = 3000;
  int answers = 0;
  for (int i = 0; i < kBodies; ++i) {
    std::string body = good;
    for (uint64_t n = random.Below(4); n > 0; --n) {
      const size_t at = random.Below(body.size());
      switch (random.Below(4)) {
        case 0:
          body[at] = static_cast<char>(random.Next());
          break;
        case 1:
          body.erase(at, random.Between(1, 10));
          break;
        case 2:
          body.insert(at, body.substr(random.Below(body.size()), random.Below(30)));
          break;
        default:
          body[at] = "{}[]\",:0\\u-e."[random.Below(14)];
      }
      if (body.empty()) body = "{";
    }
    raw->received.clear();
    raw->Send("POST /v3/kv/txn HTTP/1.1\r\nHost: x\r\nContent-Length: " +
              std::to_string(body.size()) + "\r\n\r\n" + body);
    const std::string answer = Answer(*raw);
    const bool known = answer.starts_with("HTTP/1.1 200 ") || answer.starts_with("HTTP/1.1 400 ");
    ASSERT_TRUE(known) << answer;
    ++answers;
  }
  EXPECT_EQ(answers, kBodies);
  EXPECT_GT(served, kBodies / 10);
  EXPECT_LT(served, kBodies * 9 / 10);
  raw.reset();
  ExpectHealthy();
}

TEST_F(GatewayTest, SlowReadersHoldTheirStreamBack) {
  auto raw = Post("/v3/watch", kWatch);
  ASSERT_TRUE(Until([&] { return events_.size() == 2; }));
  raw->SetReading(false);
  etcdserverpb::WatchResponse response;
  response.add_events()->mutable_kv()->set_value(std::string(100'000, 'v'));
  // Send until the kernel accepts no more.
  size_t unsent = 0;
  for (int i = 0; i < 1000 && unsent < 300'000; ++i) {
    unsent = recorded_.Send(response.SerializeAsString());
    world_.loop().RunTurn(env::Duration(0));
  }
  EXPECT_GT(unsent, 100'000u);
  EXPECT_EQ(recorded_.unsent_bytes(), unsent);
  events_.clear();
  raw->SetReading(true);
  ASSERT_TRUE(Until([&] { return !events_.empty(); }));
  EXPECT_EQ(events_[0], "drained");
  EXPECT_EQ(recorded_.unsent_bytes(), 0u);
}

}  // namespace
}  // namespace cairn::etcd::json_gateway_test

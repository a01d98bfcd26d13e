#include "src/net/http/exchange.h"

#include <absl/strings/str_cat.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/env/sim/loops.h"
#include "src/net/http/test_server.h"

namespace cairn::http::testing::exchange_test {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

constexpr const char* kGet = "GET /next HTTP/1.1\r\nHost: x\r\n\r\n";
constexpr const char* kInvitation = "HTTP/1.1 100 Continue\r\n\r\n";

std::string Put(size_t length, const char* fields = "") {
  return absl::StrCat("PUT /b/k HTTP/1.1\r\nHost: x\r\n", fields, "Content-Length: ", length,
                      "\r\n\r\n");
}

// One client and a server in virtual time. The test plays the service.
class Exchanges : public ::testing::Test, public ExchangeHandler {
 protected:
  struct Maker final : AnswerMaker {
    explicit Maker(Exchanges& t) : test(t) { ++test.makers_; }
    ~Maker() override { --test.makers_; }
    void OnUpload(std::string_view piece, bool last) override {
      test.body_ += piece;
      test.ends_ += last ? 1 : 0;
      if (test.pause_) test.exchange_.PauseBody();
    }
    void OnDrained() override { ++test.drained_; }
    Exchanges& test;
  };

  void OnRequest(const RawRequest& request, Exchange exchange) override {
    request_ = &request;
    targets_.emplace_back(request.target);
    exchange_ = exchange;
    exchange.Attach(std::make_unique<Maker>(*this));
    if (on_request_) on_request_();
  }
  void OnRefused(int status, Exchange exchange) override {
    EXPECT_EQ(makers_, bystanders_);
    exchange.Reply(status, {}, "refused");
  }

  void SetUp() override {
    s_.Start([this](env::sim::Process& p) {
      p.OnDeath([this] { server_.reset(); });
      Options options;
      options.server_budget_bytes = 20 << 20;
      server_ = NewExchangeServer(p.env(), options, this);
      ASSERT_TRUE(server_->Listen({"s:1"}).ok());
    });
    Run();
    clients_ = &c_.Start([this](env::sim::Process& p) {
      p.OnDeath([this] { client_.reset(); });
      client_ = std::make_unique<RawClient>(p.env(), env::Address{"s:1"});
      client_->parse = false;
    });
    Run();
  }
  // Sends `bytes` on a connection of its own, and returns the answer.
  std::string Aside(const std::string& bytes) {
    RawClient other(clients_->env(), env::Address{"s:1"});
    other.parse = false;
    Run();
    other.Send(bytes);
    Run();
    return other.received;
  }
  void TearDown() override {
    client_->Close();
    Run(env::seconds(60));
    EXPECT_EQ(server_->stats().connections, 0u);
    EXPECT_EQ(server_->stats().budget_used, 0u);
    EXPECT_EQ(makers_, 0);
  }
  void Run(env::Duration time = env::milliseconds(500)) { world_.RunFor(time); }
  void Send(std::string_view bytes) {
    client_->Send(bytes);
    Run();
  }
  std::string Received() {
    Run();
    return std::exchange(client_->received, {});
  }

  const RawRequest* request_ = nullptr;
  std::vector<std::string> targets_;
  Exchange exchange_;
  std::function<void()> on_request_;
  std::string body_;
  int makers_ = 0, ends_ = 0, drained_ = 0;
  int bystanders_ = 0;  // makers of other connections than the refused one
  bool pause_ = false;
  std::unique_ptr<Server> server_;
  std::unique_ptr<RawClient> client_;
  env::sim::Process* clients_ = nullptr;
  env::sim::World world_{1};
  env::sim::Host& s_ = world_.AddHost("s");
  env::sim::Host& c_ = world_.AddHost("c");
};

TEST_F(Exchanges, TheServiceSeesTheHeadAsItCameWhileItWaits) {
  Send("PURGE /a//./%2F+?x=%20&y HTTP/1.0\r\nX-Amz-Meta-A:  1  2 \r\nx-amz-meta-a:\r\n");
  Send(absl::StrCat("Connection: keep-alive\r\n\r\n", kGet));
  Run(env::seconds(100));
  EXPECT_EQ(request_->method, "PURGE");
  EXPECT_EQ(request_->target, "/a//./%2F+?x=%20&y");
  EXPECT_FALSE(request_->length || request_->chunked);
  std::string fields;
  for (const Field& f : request_->fields) fields.append(f.name).append("=").append(f.value) += ';';
  EXPECT_EQ(fields, "x-amz-meta-a=1  2;x-amz-meta-a=;connection=keep-alive;");
  Exchange first = exchange_;
  first.Reply(200, AnswerFields().Add("A\r\nB", "1\r\nC: 2").Add("N", 7), "body");
  EXPECT_TRUE(first.ended());
  EXPECT_THAT(Received(), EndsWith(" GMT\r\nA--B: 1  C: 2\r\nN: 7\r\nContent-Length: 4\r\n"
                                   "Connection: keep-alive\r\n\r\nbody"));
  EXPECT_EQ(targets_.back(), "/next");
  first.Reply(500, {});
  EXPECT_EQ(Received(), "");
}

TEST_F(Exchanges, SomeAnswersHaveNoBody) {
  Send("HEAD / HTTP/1.1\r\nHost: x\r\n\r\n");
  exchange_.Begin(200, {}, 1ull << 40);
  EXPECT_THAT(Received(), EndsWith("Content-Length: 1099511627776\r\n\r\n"));
  Send("HEAD / HTTP/1.1\r\nHost: x\r\n\r\n");
  exchange_.Reply(404, {}, "text");
  EXPECT_THAT(Received(), EndsWith("Content-Length: 4\r\n\r\n"));
  for (const int status : {204, 304}) {
    Send(kGet);
    exchange_.Reply(status, {}, "text");
    EXPECT_THAT(Received(), EndsWith(" GMT\r\n\r\n"));
  }
  EXPECT_FALSE(client_->closed);
}

TEST_F(Exchanges, TheInvitationComesWhenTheServiceAsksForTheBody) {
  Send(Put(4, "Expect: 100-continue\r\n"));
  Run(env::seconds(100));
  EXPECT_EQ(Received(), "");
  exchange_.ReadBody();
  EXPECT_EQ(Received(), kInvitation);
  Send("body");
  EXPECT_EQ(body_, "body");
  EXPECT_EQ(ends_, 1);
  exchange_.Reply(200, {});
  EXPECT_THAT(Received(), AllOf(StartsWith("HTTP/1.1 200"), Not(HasSubstr("close"))));
}

TEST_F(Exchanges, AnEmptyBodyIsInvitedAndEndsOnce) {
  Send(Put(0, "Expect: 100-continue\r\n"));
  EXPECT_EQ(ends_, 0);
  exchange_.ReadBody();
  EXPECT_EQ(ends_, 0);
  EXPECT_EQ(Received(), kInvitation);
  EXPECT_EQ(ends_, 1);
  exchange_.Reply(200, {});
  Received();
  Send(Put(0, "Expect: 100-continue\r\n"));
  exchange_.Reply(403, {});
  EXPECT_THAT(Received(), StartsWith(absl::StrCat(kInvitation, "HTTP/1.1 403")));
  on_request_ = [this] { exchange_.ReadBody(); };
  Send(kGet);
  EXPECT_EQ(ends_, 2);
}

TEST_F(Exchanges, ARefusalBeforeTheInvitationEndsTheConnection) {
  Send(Put(10, "Expect: 100-continue\r\n"));
  exchange_.Reply(403, {});
  EXPECT_THAT(Received(), AllOf(StartsWith("HTTP/1.1 403"), HasSubstr("Connection: close")));
  // A client that has not waited may send for a while.
  for (int i = 0; i < 10; ++i) Send(kGet);
  EXPECT_FALSE(client_->closed);
  Run(env::seconds(3));
  EXPECT_TRUE(client_->closed);
  EXPECT_EQ(targets_.size(), 1u);
}

TEST_F(Exchanges, TheBodyOfARefusedRequestIsNeverTakenForARequest) {
  on_request_ = [this] { exchange_.Reply(403, {}); };
  const std::string body = "GET /inside HTTP/1.1\r\nHost: x\r\n\r\n";
  Send(Put(2 * body.size()) + body);
  Send(body + kGet);
  EXPECT_THAT(targets_, ElementsAre("/b/k", "/next"));
  EXPECT_THAT(Received(), Not(HasSubstr("close")));
  Send(Put(1 << 20) + body);
  EXPECT_THAT(Received(), HasSubstr("Connection: close"));
  EXPECT_FALSE(client_->closed);
  Send(std::string((1 << 20) - body.size(), 'x'));
  EXPECT_TRUE(client_->closed);
  EXPECT_EQ(targets_.size(), 3u);
  EXPECT_EQ(body_, "");
}

TEST_F(Exchanges, ABodyWaitsUntilItIsAskedForAndWhileItIsPaused) {
  constexpr size_t kSize = 5 << 20;  // above Options::max_body_bytes
  Send(Put(kSize) + std::string(kSize, 'x') + kGet);
  EXPECT_EQ(body_, "");
  pause_ = true;
  exchange_.ReadBody();
  Run(env::seconds(100));
  EXPECT_GT(body_.size(), 0u);
  EXPECT_LT(body_.size() + server_->stats().budget_used, 1u << 20);
  pause_ = false;
  exchange_.ReadBody();
  Run(env::seconds(4));
  EXPECT_EQ(body_.size(), kSize);
  EXPECT_EQ(ends_, 1);
  exchange_.Reply(200, {});
  Run();
  EXPECT_EQ(targets_.back(), "/next");
}

TEST_F(Exchanges, ChunksMayBeCutAnywhereAndTrailersAreDropped) {
  on_request_ = [this] { exchange_.ReadBody(); };
  for (const char c : std::string("PUT / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"
                                  "3\r\nabc\r\n2;a=b\r\nde\r\n0\r\nHost: a long trailer\r\n\r\n")) {
    client_->Send({&c, 1});
    Run(env::milliseconds(20));
  }
  EXPECT_EQ(body_, "abcde");
  EXPECT_EQ(ends_, 1);
  EXPECT_TRUE(request_->chunked);
  ASSERT_EQ(request_->fields.size(), 2u);
  EXPECT_EQ(request_->fields[0].value, "x");
}

TEST_F(Exchanges, TheServiceWordsARefusal) {
  on_request_ = [this] { exchange_.ReadBody(); };
  Send(Put(10) + "half");
  Run(env::seconds(31));
  EXPECT_THAT(Received(), AllOf(StartsWith("HTTP/1.1 408"), EndsWith("close\r\n\r\nrefused")));
  EXPECT_EQ(ends_, 0);
}

TEST_F(Exchanges, TheLineOfAChunkHasALimit) {
  on_request_ = [this] { exchange_.ReadBody(); };
  Send("PUT / HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n1;" +
       std::string(100'000, 'a'));
  EXPECT_THAT(Received(), StartsWith("HTTP/1.1 400"));
}

TEST_F(Exchanges, ChunksThatAProxyMayCutElsewhereAreRefused) {
  on_request_ = [this] { exchange_.ReadBody(); };
  const std::string fields = "\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n";
  EXPECT_THAT(Aside("PUT / HTTP/1.0" + fields + "1\r\na\r\n0\r\n\r\n"), StartsWith("HTTP/1.1 400"));
  EXPECT_THAT(Aside("PUT / HTTP/1.1" + fields + "1;a=\"\n\"\r\na\r\n0\r\n\r\n"),
              StartsWith("HTTP/1.1 400"));
  EXPECT_EQ(body_, "");
}

TEST_F(Exchanges, TheNumberOfFieldsHasALimit) {
  on_request_ = [this] { exchange_.Reply(200, {}); };
  std::string head = "GET / HTTP/1.0\r\n";
  for (int i = 0; i < 512; ++i) head += "a:\r\n";
  EXPECT_THAT(Aside(head + "\r\n"), StartsWith("HTTP/1.1 200"));
  EXPECT_THAT(Aside(head + "a:\r\n\r\n"), StartsWith("HTTP/1.1 431"));
}

TEST_F(Exchanges, NoneBeginsWhileUnsentAnswersExceedTheBudget) {
  on_request_ = [this] {
    exchange_.Begin(200, {}, 22 << 20);  // a complete answer would give way
    exchange_.Send(std::vector{SharedBytes::Copy(std::string(21 << 20, 'x'))});
  };
  client_->SetReading(false);
  Send(kGet);
  on_request_ = [this] { exchange_.Reply(200, {}); };
  bystanders_ = 1;
  // A head that comes in pieces needs memory itself, and the network cuts some.
  for (int i = 0; i < 20; ++i) EXPECT_THAT(Aside(kGet), StartsWith("HTTP/1.1 503"));
  client_->SetReading(true);
  Run(env::seconds(5));
  EXPECT_THAT(Aside(kGet), StartsWith("HTTP/1.1 200"));
}

TEST_F(Exchanges, ALongAnswerWaitsForItsReader) {
  std::string content;
  std::vector<SharedBytes> pieces;
  for (int i = 0; i < 1500; ++i) {
    pieces.push_back(SharedBytes::Copy(std::string(4088, static_cast<char>(i))));
    content += pieces.back().view();
  }
  Send(kGet);
  client_->SetReading(false);
  exchange_.Begin(200, {}, content.size() + 1);
  EXPECT_GT(exchange_.Send(pieces), content.size());
  Run(env::seconds(50));
  EXPECT_GT(server_->stats().budget_used, 0u);
  EXPECT_EQ(drained_, 0);
  client_->SetReading(true);
  Run(env::seconds(5));
  EXPECT_EQ(drained_, 1);
  EXPECT_TRUE(Received().ends_with("\r\n\r\n" + content));
  exchange_.Send(std::vector{SharedBytes::Static("!")});
  EXPECT_TRUE(exchange_.ended());
  EXPECT_EQ(Received(), "!");
  EXPECT_FALSE(client_->closed);
}

TEST_F(Exchanges, AClientThatDoesNotReadCostsOneAnswerAndIsDropped) {
  const SharedBytes body = SharedBytes::Copy(std::string(8 << 20, 'x'));
  on_request_ = [&] {
    exchange_.Begin(200, {}, body.size());
    exchange_.Send({&body, 1});
  };
  client_->SetReading(false);
  Send(absl::StrCat(kGet, kGet, kGet));
  Run(env::seconds(50));
  EXPECT_EQ(targets_.size(), 1u);
  EXPECT_EQ(server_->stats().connections, 1u);
  Run(env::seconds(20));
  EXPECT_EQ(server_->stats().connections, 0u);
}

TEST_F(Exchanges, ABrokenAnswerEndsTheConnection) {
  Send(absl::StrCat(kGet, kGet));
  exchange_.Begin(200, {}, 10);
  exchange_.Send(std::vector{SharedBytes::Static("half")});
  exchange_.Break();
  EXPECT_THAT(Received(), EndsWith("Content-Length: 10\r\n\r\nhalf"));
  EXPECT_TRUE(client_->closed);
  EXPECT_EQ(targets_.size(), 1u);
}

}  // namespace
}  // namespace cairn::http::testing::exchange_test

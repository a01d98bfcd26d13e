#include <gmock/gmock.h>
#include <gtest/gtest.h>
#include <netinet/in.h>
#include <sys/socket.h>
#include <unistd.h>

#include <cerrno>

#include "src/net/http/test_server.h"

namespace cairn::http::testing::http1_test {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class Http1Test : public ServerTest {
 protected:
  // Sends `bytes` and returns the first answer, head and body.
  std::string Ask(RawClient& client, std::string_view bytes) {
    client.parse = false;
    client.received.clear();
    client.Send(bytes);
    EXPECT_TRUE(Until([&] { return Whole(client.received) || client.closed; })) << client.received;
    return client.received;
  }
  static bool Whole(std::string_view text) {
    const size_t head = text.find("\r\n\r\n");
    if (head == text.npos) return false;
    const size_t length = text.find("Content-Length: ");
    if (length > head) return text.ends_with("0\r\n\r\n");
    return text.size() >= head + 4 + std::stoul(std::string(text.substr(length + 16)));
  }
};

TEST_F(Http1Test, GetAndPostOnOneConnection) {
  auto c = Raw();
  std::string r = Ask(*c, "GET /echo?a=b HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_THAT(r, StartsWith("HTTP/1.1 200 OK\r\nDate: "));
  EXPECT_THAT(r, HasSubstr(" GMT\r\nContent-Type: text/plain\r\n"));
  EXPECT_THAT(r, HasSubstr("\r\n\r\nGET /echo a=b "));
  r = Ask(*c, "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\n\r\nbody");
  EXPECT_THAT(r, HasSubstr("\r\n\r\nPOST /echo  body"));
  r = Ask(*c, "GET /sub/deep/path HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_THAT(r, HasSubstr("\r\n\r\nsub /sub/deep/path"));
  EXPECT_FALSE(c->closed);
}

TEST_F(Http1Test, BytesOneByOne) {
  auto c = Raw();
  c->parse = false;
  for (const char b :
       std::string("POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"
                   "3\r\nabc\r\n2\r\nde\r\n0\r\n\r\n")) {
    c->Send(std::string(1, b));
    world_.loop().RunTurn(env::Duration(0));
  }
  ASSERT_TRUE(Until([&] { return Whole(c->received); }));
  EXPECT_THAT(c->received, HasSubstr("\r\n\r\nPOST /echo  abcde"));
}

TEST_F(Http1Test, EmptyChunkedBodyInPieces) {
  auto c = Raw();
  // Until the client is connected, Send would join the pieces.
  Ask(*c, "GET /echo HTTP/1.1\r\nHost: x\r\n\r\n");
  c->received.clear();
  c->Send("POST /echo?empty HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n");
  for (const char* piece : {"0\r\n", "\r", "\n"}) {
    c->Send(piece);
    world_.loop().RunTurn(env::Duration(0));
  }
  ASSERT_TRUE(Until([&] { return Whole(c->received); }));
  EXPECT_TRUE(c->received.ends_with("\r\n\r\nPOST /echo empty ")) << c->received;
}

TEST_F(Http1Test, PipelinedRequestsAreAnsweredInOrder) {
  auto c = Raw();
  c->parse = false;
  c->Send(
      "GET /later HTTP/1.1\r\nHost: x\r\n\r\n"
      "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 6\r\n\r\nsecond"
      "GET /stream HTTP/1.1\r\nHost: x\r\n\r\n"
      "GET /echo?last HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(Until([&] { return held_http_.size() == 1; }));
  EXPECT_EQ(c->received, "");
  held_http_[0].Reply(200, "text/plain", "first");
  ASSERT_TRUE(Until([&] { return c->received.find("GET /echo last") != std::string::npos; }));
  const size_t first = c->received.find("first");
  const size_t second = c->received.find("POST /echo  second");
  const size_t third = c->received.find("3\r\none\r\n3\r\ntwo\r\n5\r\nthree\r\n0\r\n\r\n");
  EXPECT_LT(first, second);
  EXPECT_LT(second, third);
  EXPECT_LT(third, c->received.size());
  held_http_[0].Reply(200, "text/plain", "again");  // this call is already over
  EXPECT_TRUE(held_http_[0].cancelled());
}

TEST_F(Http1Test, StreamedAnswerIsChunked) {
  auto c = Raw();
  const std::string r = Ask(*c, "GET /stream HTTP/1.1\r\nHost: x\r\n\r\n");
  EXPECT_THAT(
      r, HasSubstr(
             "Transfer-Encoding: chunked\r\n\r\n3\r\none\r\n3\r\ntwo\r\n5\r\nthree\r\n0\r\n\r\n"));
}

TEST_F(Http1Test, Http10ClosesAfterTheAnswer) {
  auto c = Raw();
  c->parse = false;
  c->Send("GET /stream HTTP/1.0\r\n\r\n");
  ASSERT_TRUE(Until([&] { return c->closed; }));
  EXPECT_THAT(c->received, HasSubstr("\r\n\r\nonetwothree"));
  EXPECT_THAT(c->received, Not(HasSubstr("chunked")));
  auto keep = Raw();
  const std::string r = Ask(*keep, "GET /echo HTTP/1.0\r\nConnection: keep-alive\r\n\r\n");
  EXPECT_THAT(r, HasSubstr("Connection: keep-alive\r\n"));
  EXPECT_THAT(Ask(*keep, "GET /echo HTTP/1.0\r\n\r\n"), HasSubstr("Connection: close\r\n"));
}

// A plain socket that stops sending right after its requests, like `nc -N`.
class HalfClosed {
 public:
  HalfClosed(const env::Address& server, std::string_view bytes)
      : fd_(::socket(AF_INET, SOCK_STREAM, 0)) {
    sockaddr_in to{};
    to.sin_family = AF_INET;
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    to.sin_port =
        htons(static_cast<uint16_t>(std::stoi(server.text.substr(server.text.rfind(':') + 1))));
    // The system accepts the connection, so the server needs no turn for it.
    EXPECT_EQ(::connect(fd_, reinterpret_cast<sockaddr*>(&to), sizeof to), 0);
    EXPECT_EQ(::send(fd_, bytes.data(), bytes.size(), 0), static_cast<ssize_t>(bytes.size()));
    EXPECT_EQ(::shutdown(fd_, SHUT_WR), 0);
  }
  HalfClosed(const HalfClosed&) = delete;
  HalfClosed& operator=(const HalfClosed&) = delete;
  ~HalfClosed() { ::close(fd_); }

  // True once the server has closed the connection too.
  bool Ended() {
    char bytes[64 << 10];
    for (ssize_t n; (n = ::recv(fd_, bytes, sizeof bytes, MSG_DONTWAIT)) >= 0;) {
      if (n == 0) return true;
      received.append(bytes, static_cast<size_t>(n));
    }
    return errno != EAGAIN;
  }
  std::string received;

 private:
  const int fd_;
};

TEST_F(Http1Test, WhoEndsItsHalfBehindTheRequestIsAnswered) {
  HalfClosed at_once(address_, "GET /echo?a=b HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(Until([&] { return at_once.Ended(); }));
  EXPECT_THAT(at_once.received, HasSubstr("\r\n\r\nGET /echo a=b "));

  HalfClosed later(address_,
                   "GET /echo HTTP/1.1\r\nHost: x\r\n\r\n"
                   "GET /later HTTP/1.1\r\nHost: x\r\n\r\n"
                   "GET /echo?c=d HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(Until([&] { return held_http_.size() == 1; }));
  for (int i = 0; i < 5; ++i) world_.loop().RunTurn(env::Duration(0));
  // More than the socket accepts at once.
  held_http_[0].Reply(200, "text/plain", std::string(20 << 20, 'x') + "the end");
  ASSERT_TRUE(Until([&] { return later.Ended(); }));
  EXPECT_THAT(later.received, HasSubstr("the end"));
  EXPECT_THAT(later.received, HasSubstr("\r\n\r\nGET /echo c=d "));

  HalfClosed refused(address_, "NONSENSE\r\n\r\n");
  ASSERT_TRUE(Until([&] { return refused.Ended(); }));
  EXPECT_THAT(refused.received, StartsWith("HTTP/1.1 400 "));

  HalfClosed half(address_, "GET /echo HTTP/1.1\r\nHo");
  ASSERT_TRUE(Until([&] { return half.Ended(); }));
  EXPECT_EQ(half.received, "");
  ExpectHealthy();
}

// The server has no turn before the client's end has arrived, as if it had stood still.
TEST_F(Http1Test, AChangeIsServedAfterAHalfCloseButNotAfterAClose) {
  const std::string post = "POST /later HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\n\r\nx";
  { const HalfClosed gone(address_, post); }
  HalfClosed waiting(address_, post + "POST /echo HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(Until([&] { return !held_http_.empty(); }));
  held_http_[0].Reply(200, "text/plain", "done");
  ASSERT_TRUE(Until([&] { return waiting.Ended(); }));
  EXPECT_THAT(waiting.received, StartsWith("HTTP/1.1 200 OK"));
  EXPECT_THAT(waiting.received, HasSubstr("doneHTTP/1.1 200 OK"));
  EXPECT_EQ(held_http_.size(), 1u);
}

TEST_F(Http1Test, NorIsAGrpcCallWhoseClientHasLeftOrResetIt) {
  const auto call = [](uint32_t stream, const char* path) {
    return Headers(stream, GrpcFields(path)) + Frame(kData, kEndStream, stream, Message("x"));
  };
  { const HalfClosed gone(address_, Hello() + call(1, "/t.T/Later")); }
  ASSERT_TRUE(Until([&] { return Handled("/t.T/Later", StatusCode::kCancelled) == 1; }));
  // The second part begins within a frame's header.
  const std::string reset =
      call(1, "/t.T/Later") + call(3, "/t.T/Echo") + Frame(kRst, 0, 1, U32(8));
  auto c = Raw();
  c->Send(Hello() + reset.substr(0, 4));
  ASSERT_TRUE(Until([&] { return c->frames.Find(kSettings, 0, kAck) != nullptr; }));
  c->Send(reset.substr(4));
  ASSERT_TRUE(Until([&] { return c->frames.End(3) != nullptr; }));
  EXPECT_TRUE(held_.empty());
}

class ImpatientTest : public Http1Test {
 protected:
  ImpatientTest() { options_.half_closed_timeout = env::milliseconds(20); }
};

// Without this check, a stream that sends nothing for a long time would not notice that its client
// is gone.
TEST_F(ImpatientTest, WhoLeavesIsSeenToLeaveAfterSomeTime) {
  auto c = Raw();
  c->parse = false;
  c->Send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(Until([&] { return held_http_.size() == 1; }));
  held_http_[0].Begin(200, "text/plain");
  ASSERT_TRUE(Until([&] { return !c->received.empty(); }));
  c->Close();
  EXPECT_TRUE(Until([&] { return server_->stats().connections == 0; }));
  EXPECT_TRUE(held_http_[0].cancelled());
}

TEST_F(Http1Test, ConnectionClose) {
  auto c = Raw();
  const std::string r = Ask(*c, "GET /echo HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n");
  EXPECT_THAT(r, HasSubstr("Connection: close\r\n"));
  ASSERT_TRUE(Until([&] { return c->closed; }));
}

TEST_F(Http1Test, HeadHasNoBody) {
  auto c = Raw();
  c->parse = false;
  c->Send("HEAD /echo HTTP/1.1\r\nHost: x\r\n\r\nGET /echo HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(Until([&] { return c->received.find("GET /echo") != std::string::npos; }));
  EXPECT_THAT(c->received, StartsWith("HTTP/1.1 200 OK"));
  EXPECT_THAT(c->received, HasSubstr("Content-Length: 12\r\n\r\nHTTP/1.1 200 OK"));
}

TEST_F(Http1Test, ExpectContinue) {
  auto c = Raw();
  c->parse = false;
  c->Send("POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\nExpect: 100-continue\r\n\r\n");
  ASSERT_TRUE(Until([&] { return !c->received.empty(); }));
  EXPECT_EQ(c->received, "HTTP/1.1 100 Continue\r\n\r\n");
  c->Send("body");
  ASSERT_TRUE(Until([&] { return c->received.find("POST /echo  body") != std::string::npos; }));
  auto other = Raw();
  EXPECT_THAT(
      Ask(*other, "POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 4\r\nExpect: magic\r\n\r\n"),
      StartsWith("HTTP/1.1 417 "));
}

TEST_F(Http1Test, Refusals) {
  const std::string many_headers = [] {
    std::string s = "GET /echo HTTP/1.1\r\nHost: x\r\n";
    for (int i = 0; i < 3000; ++i)
      s += "X-Header-" + std::to_string(i) + ": 0123456789012345678901\r\n";
    return s + "\r\n";
  }();
  const std::vector<std::pair<std::string, std::string>> cases = {
      {"GET /none HTTP/1.1\r\nHost: x\r\n\r\n", "404 Not Found"},
      {"BREW /echo HTTP/1.1\r\nHost: x\r\n\r\n", "405 Method Not Allowed"},
      {"TRACE /echo HTTP/1.1\r\nHost: x\r\n\r\n", "405 Method Not Allowed"},
      {"GET /echo HTTP/1.1\r\n\r\n", "400 Bad Request"},
      {"GET /echo HTTP/1.1\r\nHost: x\r\nHost: y\r\n\r\n", "400 Bad Request"},
      {"GET /echo HTTP/9.9\r\nHost: x\r\n\r\n", "400 Bad Request"},
      {"nonsense\r\n\r\n", "400 Bad Request"},
      {std::string("\0\1\2\3 / HTTP/1.1\r\n\r\n", 19), "400 Bad Request"},
      {"GET /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 1\r\nContent-Length: 2\r\n\r\n",
       "400 Bad Request"},
      {"POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 5\r\nTransfer-Encoding: chunked\r\n\r\n",
       "400 Bad Request"},
      {"POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: gzip\r\n\r\n", "501 Not Implemented"},
      {"POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: -1\r\n\r\n", "400 Bad Request"},
      {"POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
       "400 Bad Request"},
      {"POST /echo HTTP/1.1\r\nHost: x\r\nContent-Length: 99999999\r\n\r\n",
       "413 Payload Too Large"},
      {many_headers, "431 Request Header Fields Too Large"},
  };
  for (const auto& [request, answer] : cases) {
    auto c = Raw();
    EXPECT_THAT(Ask(*c, request), StartsWith("HTTP/1.1 " + answer)) << request.substr(0, 80);
    c.reset();
  }
  ExpectHealthy();
}

TEST_F(Http1Test, TheLimitOfTheHeadCountsAllItsPieces) {
  std::string fields;
  for (int i = 0; i < 1000; ++i) fields += "X-Header: 012345678901234567890123456789\r\n";
  auto c = Raw();
  const std::string first = "GET /echo HTTP/1.1\r\nHost: x\r\n" + fields;
  c->Send(first);
  ASSERT_TRUE(Until([&] { return server_->stats().bytes_received == first.size(); }));
  EXPECT_THAT(Ask(*c, fields + "\r\n"), StartsWith("HTTP/1.1 431"));
}

TEST_F(Http1Test, ARepeatedFieldMustNotContradictItself) {
  auto c = Raw();
  const std::string get = "GET /echo HTTP/1.1\r\nHost: x\r\nColor: red\r\n";
  EXPECT_THAT(Ask(*c, get + "color: red\r\n\r\n"), StartsWith("HTTP/1.1 200 "));
  EXPECT_THAT(Ask(*c, get + "COLOR: blue\r\n\r\n"),
              AllOf(StartsWith("HTTP/1.1 400 "),
                    HasSubstr("the field color is repeated with different values\n")));
}

TEST_F(Http1Test, ChunkedBodyOverTheLimit) {
  auto c = Raw();
  c->parse = false;
  c->Send("POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n");
  const std::string chunk = "10000\r\n" + std::string(0x10000, 'x') + "\r\n";
  for (size_t sent = 0; sent <= options_.max_body_bytes(); sent += 0x10000) c->Send(chunk);
  ASSERT_TRUE(Until([&] { return !c->received.empty(); }));
  EXPECT_THAT(c->received, StartsWith("HTTP/1.1 413 "));
  c.reset();
  ExpectHealthy();
}

TEST_F(Http1Test, PipelineIsBounded) {
  auto c = Raw();
  c->parse = false;
  c->Send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(Until([&] { return held_http_.size() == 1; }));
  std::string flood;
  for (int i = 0; i < 100'000; ++i) flood += "GET /echo HTTP/1.1\r\nHost: x\r\n\r\n";
  c->Send(flood);
  auto other = Client();
  for (int i = 0; i < 20; ++i) {
    EXPECT_EQ(Call(*other, "/t.T/Echo", "x").message, "x");
    EXPECT_LE(server_->stats().budget_used, size_t{1} << 20);
  }
  held_http_[0].Reply(200, "text/plain", "go");
  // With connection loops, each of these answers takes two changes of thread.
  const size_t answers = TestLoops() > 0 ? 10'000 : 100'000;
  ASSERT_TRUE(Until([&] { return c->received.size() > answers * 100; }));
  other.reset();
  c.reset();
  ExpectHealthy();
}

class CorsTest : public Http1Test {
 protected:
  CorsTest() { options_.cors_origins = {"http://good.example"}; }
};

TEST_F(CorsTest, OnlyNamedOriginsAreAllowed) {
  auto c = Raw();
  const std::string allowed =
      "\r\nAccess-Control-Allow-Methods: POST, GET, OPTIONS, PUT, DELETE"
      "\r\nAccess-Control-Allow-Origin: http://good.example"
      "\r\nAccess-Control-Allow-Headers: accept, content-type, authorization, cairn-store, "
      "cairn-request-id, cairn-fence\r\n";
  std::string r =
      Ask(*c, "OPTIONS /echo HTTP/1.1\r\nHost: x\r\nOrigin: http://good.example\r\n\r\n");
  EXPECT_THAT(r, StartsWith("HTTP/1.1 200 OK"));
  EXPECT_THAT(r, HasSubstr(allowed));
  EXPECT_THAT(r, HasSubstr("\r\nContent-Length: 0\r\n"));
  r = Ask(*c, "GET /echo HTTP/1.1\r\nHost: x\r\nOrigin: http://good.example\r\n\r\n");
  EXPECT_THAT(r, HasSubstr(allowed));
  EXPECT_THAT(r, HasSubstr("GET /echo"));
  for (const char* origin : {"", "Origin: http://bad.example\r\n"}) {
    r = Ask(*c, "GET /echo HTTP/1.1\r\nHost: x\r\n" + std::string(origin) + "\r\n");
    EXPECT_THAT(r, Not(HasSubstr("Access-Control"))) << origin;
  }
  auto raw = Raw();
  raw->Send(Hello() + Headers(1,
                              {{":method", "OPTIONS"},
                               {":scheme", "http"},
                               {":path", "/echo"},
                               {":authority", "a"},
                               {"origin", "http://good.example"}},
                              true));
  ASSERT_TRUE(Until([&] { return raw->frames.End(1) != nullptr; }));
  EXPECT_EQ(raw->frames.End(1)->headers.http_status, 200);
}

TEST_F(CorsTest, ATrailerIsNoFieldOfTheHeader) {
  auto c = Raw();
  const std::string r = Ask(*c,
                            "POST /echo HTTP/1.1\r\nHost: x\r\nTransfer-Encoding: chunked\r\n\r\n"
                            "3\r\nabc\r\n0\r\nOrigin: http://good.example\r\n\r\n");
  EXPECT_THAT(r, HasSubstr("POST /echo  abc"));
  EXPECT_THAT(r, Not(HasSubstr("Access-Control")));
}

TEST_F(Http1Test, WithoutTheOptionNothingIsSaidOfOrigins) {
  auto c = Raw();
  const std::string r =
      Ask(*c, "GET /echo HTTP/1.1\r\nHost: x\r\nOrigin: http://good.example\r\n\r\n");
  EXPECT_THAT(r, Not(HasSubstr("Access-Control")));
}

class AllowedHostsTest : public Http1Test {
 protected:
  AllowedHostsTest() { options_.allowed_hosts = {"good.example", "::1"}; }
};

TEST_F(AllowedHostsTest, OtherHostNamesAreRefused) {
  auto c = Raw();
  for (const std::string host : {"good.example", "Good.Example:2379", "[::1]", "[::1]:2379"}) {
    EXPECT_THAT(Ask(*c, "GET /echo HTTP/1.1\r\nHost: " + host + "\r\n\r\n"),
                StartsWith("HTTP/1.1 200 OK"))
        << host;
  }
  for (const std::string host : {"bad.example:2379", "", "[::2]", "::1", "[", "good.example.bad"}) {
    for (const char* method : {"GET", "OPTIONS"}) {
      EXPECT_THAT(Ask(*c, method + (" /echo HTTP/1.1\r\nHost: " + host + "\r\n\r\n")),
                  AllOf(StartsWith("HTTP/1.1 421 Misdirected Request"), HasSubstr('"' + host + '"'),
                        Not(HasSubstr("/echo"))))
          << host;
    }
  }
  c.reset();
  ExpectHealthy();
}

TEST_F(Http1Test, ShutdownClosesIdleConnections) {
  auto idle = Raw();
  Ask(*idle, "GET /echo HTTP/1.1\r\nHost: x\r\n\r\n");
  auto busy = Raw();
  busy->parse = false;
  busy->Send("GET /later HTTP/1.1\r\nHost: x\r\n\r\n");
  ASSERT_TRUE(Until([&] { return held_http_.size() == 1; }));
  bool done = false;
  server_->Shutdown(env::seconds(30), [&] { done = true; });
  ASSERT_TRUE(Until([&] { return idle->closed; }));
  EXPECT_FALSE(done);
  held_http_[0].Reply(200, "text/plain", "bye");
  ASSERT_TRUE(Until([&] { return done && busy->closed; }));
  EXPECT_THAT(busy->received, HasSubstr("Connection: close"));
  EXPECT_THAT(busy->received, HasSubstr("bye"));
}

}  // namespace
}  // namespace cairn::http::testing::http1_test

// Keep-alive, uploads, and idle or stalled clients. These tests use the simulator's virtual time,
// because they depend on long timeouts.
#include <absl/strings/str_cat.h>
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "src/env/sim/loops.h"
#include "src/net/http/server.h"
#include "src/net/http/test_http2.h"
#include "src/net/http/test_loops.h"

namespace cairn::http::testing::idle_test {
namespace {

// Fills the socket's buffer so often that only little is left. All of the rest is then in the
// connection, and nothing in the session.
constexpr size_t kMuch = (3 << 20) - 4'000;

// A client on host `c` that sends what the test says, and a server on host `s`.
class IdleTest : public ::testing::Test {
 protected:
  struct Peer final : env::StreamHandler {
    void Push() {
      if (!connected || closed || stream == nullptr || waiting.empty()) return;
      const std::string_view piece = waiting;
      waiting.erase(0, stream->Write({&piece, 1}));
    }
    void OnConnected() override {
      connected = true;
      Push();
    }
    void OnData(std::string_view bytes) override {
      received += bytes;
      if (parse) frames.Add(bytes);
      if (!answer_pings) return;
      for (; pings_seen < frames.frames.size(); ++pings_seen) {
        const ReceivedFrame& f = frames.frames[pings_seen];
        if (f.type != kPing || (f.flags & kAck) != 0) continue;
        waiting += Frame(kPing, kAck, 0, f.payload);
        Push();
      }
    }
    void OnWritable() override { Push(); }
    void OnClosed(const Status&) override { closed = true; }
    std::unique_ptr<env::Stream> stream;
    std::string waiting, received;
    FrameReader frames;
    size_t pings_seen = 0;
    bool parse = true, answer_pings = false, connected = false, closed = false;
  };

  void Start(std::string first) {
    s_.Start([this](env::sim::Process& p) {
      p.OnDeath([this] { server_.reset(); });
      server_ = NewTestServer(env::sim::SimLoops(p), options_);
      server_->HandleUnary("/t.T/Echo", [](const CallInfo&, std::string_view m, UnaryCall call) {
        call.Reply(std::string(m));
      });
      server_->HandleUnary("/t.T/Later", [this](const CallInfo&, std::string_view, UnaryCall call) {
        held_ = call;
      });
      server_->HandleHttp("/x", [](const HttpRequest&, HttpCall call) {
        call.Reply(200, "text/plain", std::string(3 << 20, 'x'));
      });
      server_->HandleHttp("/y", [](const HttpRequest&, HttpCall call) {
        call.Reply(200, "text/plain", std::string(kMuch, 'y'));
      });
      ASSERT_TRUE(server_->Listen({"s:1"}).ok());
    });
    world_.RunFor(env::milliseconds(10));
    c_.Start([this, first = std::move(first)](env::sim::Process& p) {
      p.OnDeath([this] { peer_.stream.reset(); });
      peer_.waiting = first;
      peer_.stream = p.env().network.Connect({"s:1"});
      peer_.stream->Start(&peer_);
    });
    world_.RunFor(env::milliseconds(100));
  }
  void Send(std::string bytes) {
    c_.process()->Post([this, bytes = std::move(bytes)] {
      peer_.waiting += bytes;
      peer_.Push();
    });
    world_.RunFor(env::milliseconds(100));
  }

  Options options_;
  std::unique_ptr<Server> server_;
  Peer peer_;
  UnaryCall held_;
  env::sim::World world_{42};
  env::sim::Host& s_ = world_.AddHost("s");
  env::sim::Host& c_ = world_.AddHost("c");
};

// Requests of 200 KB. A client may send only the first part without window.
class LargeRequestTest : public IdleTest {
 protected:
  void SetUp() override {
    Start(Hello() + Frame(kSettings, kAck, 0));
    server_->SetGatekeeper([this](std::string_view, size_t bytes) {
      return bytes <= room_ ? OkStatus() : Status(StatusCode::kResourceExhausted, "no room");
    });
  }
  void SendBeginning(uint32_t stream) {
    Send(Headers(stream, GrpcFields("/t.T/Later")) +
         Frame(kData, 0, stream, message_.substr(0, 16'000)));
  }
  void SendRest(uint32_t stream) {
    std::string frames;
    for (size_t at = 16'000; at < message_.size(); at += 16'000) {
      const bool last = at + 16'000 >= message_.size();
      frames += Frame(kData, last ? kEndStream : 0, stream, message_.substr(at, 16'000));
    }
    Send(frames);
  }
  bool MaySendRest(uint32_t stream) const {
    return peer_.frames.Find(kWindowUpdate, stream) != nullptr;
  }

  const std::string message_ = Message(std::string(200'000, 'x'));
  size_t room_ = 250'000;
};

TEST_F(LargeRequestTest, WaitsUnreadUntilThereIsRoom) {
  SendBeginning(1);
  EXPECT_TRUE(MaySendRest(1));
  SendBeginning(3);
  world_.RunFor(env::milliseconds(500));
  EXPECT_FALSE(MaySendRest(3)) << "the first one counts while it comes in";
  Send(Headers(5, GrpcFields("/t.T/Echo")) + Frame(kData, kEndStream, 5, Message("small")));
  EXPECT_EQ(peer_.frames.Data(5), Message("small"));
  SendRest(1);
  EXPECT_FALSE(held_.cancelled());
  EXPECT_TRUE(MaySendRest(3));
  held_ = {};
  SendRest(3);
  EXPECT_FALSE(held_.cancelled());
}

TEST_F(LargeRequestTest, IsRefusedWhenItHasWaitedForTooLong) {
  room_ = 0;
  SendBeginning(1);
  world_.RunFor(env::seconds(6));
  EXPECT_EQ(peer_.frames.End(1), nullptr);
  world_.RunFor(env::seconds(2));
  ASSERT_NE(peer_.frames.End(1), nullptr);
  EXPECT_EQ(peer_.frames.End(1)->headers.status, StatusCode::kResourceExhausted);
  EXPECT_EQ(peer_.frames.End(1)->headers.message, "no room");
}

TEST_F(LargeRequestTest, LosesItsRoomWhenNothingComes) {
  SendBeginning(1);
  SendBeginning(3);
  EXPECT_FALSE(MaySendRest(3));
  world_.RunFor(env::seconds(2));
  EXPECT_TRUE(MaySendRest(3));
  SendRest(1);
  EXPECT_FALSE(held_.cancelled()) << "but it may still come";
}

// A few clients on bad links must not shut out all others.
TEST_F(LargeRequestTest, LosesItsRoomWhenItComesSlowly) {
  SendBeginning(1);
  SendBeginning(3);
  for (int i = 0; i < 4; ++i) {
    Send(Frame(kData, 0, 1, "xx"));
    world_.RunFor(env::milliseconds(500));
  }
  EXPECT_TRUE(MaySendRest(3));
}

TEST_F(LargeRequestTest, GivesUpItsPlaceWhenItsClientCancelsIt) {
  room_ = 0;
  SendBeginning(1);
  Send(Frame(kRst, 0, 1, U32(8)));
  room_ = 250'000;
  SendBeginning(3);
  world_.RunFor(env::milliseconds(100));
  EXPECT_TRUE(MaySendRest(3));
}

TEST_F(IdleTest, SilentConnectionIsClosed) {
  Start("");
  world_.RunFor(env::seconds(29));
  EXPECT_FALSE(peer_.closed);
  world_.RunFor(env::seconds(3));
  EXPECT_TRUE(peer_.closed);
}

TEST_F(IdleTest, HalfAPrefaceIsClosed) {
  Start(std::string(kPreface.substr(0, 10)));
  world_.RunFor(env::seconds(32));
  EXPECT_TRUE(peer_.closed);
}

TEST_F(IdleTest, HeaderBlockThatStallsIsClosed) {
  Start(Hello() + Frame(kHeaders, 0, 1, Block(GrpcFields("/t.T/Echo"))));
  world_.RunFor(env::seconds(29));
  EXPECT_FALSE(peer_.closed);
  world_.RunFor(env::seconds(3));
  EXPECT_TRUE(peer_.closed);
}

TEST_F(IdleTest, MessageThatStallsFailsOnItsOwn) {
  Start(Hello() + Headers(1, GrpcFields("/t.T/Echo")) + Frame(kData, 0, 1, std::string(2, 0)));
  world_.RunFor(env::seconds(29));
  EXPECT_EQ(peer_.frames.End(1), nullptr);
  world_.RunFor(env::seconds(3));
  ASSERT_NE(peer_.frames.End(1), nullptr);
  EXPECT_EQ(peer_.frames.End(1)->headers.status, StatusCode::kDeadlineExceeded);
  EXPECT_FALSE(peer_.closed);
  Send(Headers(3, GrpcFields("/t.T/Echo")) + Frame(kData, kEndStream, 3, Message("x")));
  EXPECT_NE(peer_.frames.End(3), nullptr);
}

TEST_F(IdleTest, Http1HeaderDrippedInIsClosed) {
  Start("GET /x HTTP/1.1\r\n");
  for (int i = 0; i < 4 && !peer_.closed; ++i) {
    EXPECT_LT(i, 3);
    world_.RunFor(env::seconds(10));
    if (!peer_.closed) Send("x-" + std::to_string(i) + ": y\r\n");
  }
  EXPECT_TRUE(peer_.closed);
}

// For example, a client sends a watch, waits for events and wants to send more later.
TEST_F(IdleTest, Http1BodyThatStaysOpenIsAnswered) {
  Start("POST /x HTTP/1.1\r\nHost: a\r\nTransfer-Encoding: chunked\r\n\r\n2\r\n{}\r\n");
  world_.RunFor(env::seconds(29));
  EXPECT_EQ(peer_.received, "");
  world_.RunFor(env::seconds(3));
  EXPECT_THAT(peer_.received, ::testing::StartsWith("HTTP/1.1 408 Request Timeout"));
  world_.RunFor(env::seconds(3));
  EXPECT_TRUE(peer_.closed);
}

TEST_F(IdleTest, Http1ConnectionBetweenRequestsIsClosed) {
  Start("GET /none HTTP/1.1\r\nHost: a\r\n\r\n");
  EXPECT_THAT(peer_.received, ::testing::StartsWith("HTTP/1.1 404"));
  world_.RunFor(env::seconds(115));
  EXPECT_FALSE(peer_.closed);
  world_.RunFor(env::seconds(6));
  EXPECT_TRUE(peer_.closed);
}

TEST_F(IdleTest, ClientThatDoesNotReadIsClosed) {
  Start("GET /x HTTP/1.1\r\nHost: a\r\n\r\n");
  c_.process()->Post([this] { peer_.stream->SetReading(false); });
  Send("GET /x HTTP/1.1\r\nHost: a\r\n\r\n");
  world_.RunFor(env::seconds(50));
  EXPECT_EQ(server_->stats().connections, 1u);
  EXPECT_GT(server_->stats().budget_used, 0u);
  world_.RunFor(env::seconds(20));
  EXPECT_EQ(server_->stats().connections, 0u);
  EXPECT_EQ(server_->stats().budget_used, 0u);
}

TEST_F(IdleTest, IdleConnectionIsPingedAndLivesIfItAnswers) {
  Start(Hello());
  peer_.answer_pings = true;
  world_.RunFor(env::seconds(7190));
  EXPECT_EQ(peer_.frames.Count(kPing, 0), 0u);
  world_.RunFor(env::seconds(20));
  EXPECT_EQ(peer_.frames.Count(kPing, 0), 1u);
  world_.RunFor(env::seconds(7300));
  EXPECT_EQ(peer_.frames.Count(kPing, 0), 2u);
  EXPECT_FALSE(peer_.closed);
}

TEST_F(IdleTest, IdleConnectionThatDoesNotAnswerIsClosed) {
  Start(Hello());
  world_.RunFor(env::seconds(7202));
  EXPECT_EQ(peer_.frames.Count(kPing, 0), 1u);
  EXPECT_FALSE(peer_.closed);
  world_.RunFor(env::seconds(22));
  EXPECT_TRUE(peer_.closed);
}

TEST_F(IdleTest, TooManyPings) {
  Start(Hello() + Headers(1, GrpcFields("/t.T/Later")) + Frame(kData, kEndStream, 1, Message("x")));
  // With an open stream, a ping every six seconds is allowed.
  for (int i = 0; i < 10; ++i) {
    Send(Frame(kPing, 0, 0, "12345678"));
    world_.RunFor(env::seconds(6));
  }
  EXPECT_EQ(peer_.frames.Count(kPing, 0), 10u);
  EXPECT_EQ(peer_.frames.Find(kGoaway, 0), nullptr);
  // Two early pings are tolerated, and an answer in between clears them.
  Send(Frame(kPing, 0, 0, "12345678"));
  Send(Frame(kPing, 0, 0, "12345678"));
  s_.process()->Post([this] { held_.Reply("answer"); });
  world_.RunFor(env::milliseconds(100));
  EXPECT_EQ(peer_.frames.Find(kGoaway, 0), nullptr);
  // Without a stream, no ping is allowed for two hours.
  for (int i = 0; i < 3; ++i) {
    EXPECT_FALSE(peer_.closed);
    Send(Frame(kPing, 0, 0, "12345678"));
    world_.RunFor(env::seconds(10));
  }
  EXPECT_EQ(peer_.frames.Find(kGoaway, 0), nullptr);
  Send(Frame(kPing, 0, 0, "12345678"));
  ASSERT_NE(peer_.frames.Find(kGoaway, 0), nullptr);
  const std::string& payload = peer_.frames.Find(kGoaway, 0)->payload;
  EXPECT_EQ(payload.substr(4, 4), U32(11));  // ENHANCE_YOUR_CALM
  EXPECT_EQ(payload.substr(8), "too_many_pings");
  EXPECT_TRUE(peer_.closed);
}

// The client never opens its window for the stream. That is tolerated until another call waits.
TEST_F(IdleTest, AStreamWithoutWindowIsResetOnlyWhenOthersNeedItsMemory) {
  options_.server_budget_bytes = 4 << 20;
  Start(Hello() +
        Headers(1, {{":method", "GET"}, {":scheme", "http"}, {":path", "/x"}, {":authority", "s"}},
                true));
  Send(Headers(3, GrpcFields("/t.T/Later")) + Frame(kData, kEndStream, 3, Message("")));
  world_.RunFor(env::seconds(200));
  EXPECT_EQ(peer_.frames.Find(kRst, 1), nullptr);
  s_.process()->Post([this] { EXPECT_FALSE(held_.HasRoom(1 << 20)); });
  world_.RunFor(env::seconds(12));
  EXPECT_NE(peer_.frames.Find(kRst, 1), nullptr);
  EXPECT_FALSE(peer_.closed);
  EXPECT_EQ(server_->stats().unsent_bytes, 0u);
  s_.process()->Post([this] { EXPECT_TRUE(held_.HasRoom(1 << 20)); });
  world_.RunFor(env::seconds(1));
}

TEST_F(IdleTest, AStopWaitsUntilTheClientHasReadItsLastAnswer) {
  Start(Hello() + Headers(1, GrpcFields("/t.T/Later")) + Frame(kData, kEndStream, 1, Message("")));
  s_.process()->Post([this] {
    server_->Shutdown(env::seconds(60), [] {});
    held_.Reply("the last one");
  });
  world_.RunFor(env::seconds(5));
  ASSERT_NE(peer_.frames.End(1), nullptr);
  Send(Frame(kPing, kAck, 0, peer_.frames.Find(kPing, 0)->payload));
  EXPECT_FALSE(peer_.closed) << "that ping came before the answer";
  ASSERT_EQ(peer_.frames.frames.back().type, kPing);
  Send(Frame(kPing, kAck, 0, peer_.frames.frames.back().payload));
  EXPECT_TRUE(peer_.closed);
}

// A client that is still reading its answer must not be disconnected as idle.
class SlowReaderTest : public IdleTest, public ::testing::WithParamInterface<std::string> {};

INSTANTIATE_TEST_SUITE_P(Http, SlowReaderTest, ::testing::Values("1.0", "1.1"),
                         [](const auto& version) { return "1" + version.param.substr(2); });

TEST_P(SlowReaderTest, GetsTheWholeAnswer) {
  peer_.parse = false;
  Start("");
  c_.process()->Post([this] { peer_.stream->SetReading(false); });
  Send("GET /y HTTP/" + GetParam() + "\r\nHost: s\r\n\r\n");
  while (peer_.received.size() < kMuch && !peer_.closed) {
    world_.RunFor(env::seconds(20));
    c_.process()->Post([this] { peer_.stream->SetReading(true); });
    world_.RunFor(env::microseconds(10));
    c_.process()->Post([this] { peer_.stream->SetReading(false); });
    world_.RunFor(env::milliseconds(1));
  }
  c_.process()->Post([this] { peer_.stream->SetReading(true); });
  world_.RunFor(env::seconds(1));
  EXPECT_GT(peer_.received.size(), kMuch);
  EXPECT_EQ(peer_.closed, GetParam() == "1.0");
}

// Go's clients do this to measure the connection.
TEST_F(IdleTest, PingsWhileALongAnswerComesAreWell) {
  Start(Hello());
  Send(Headers(1, {{":method", "GET"}, {":scheme", "http"}, {":path", "/x"}, {":authority", "s"}},
               true));
  const std::string window =
      Frame(kWindowUpdate, 0, 0, U32(60'000)) + Frame(kWindowUpdate, 0, 1, U32(60'000));
  while (peer_.frames.Data(1).size() < (3 << 20) && peer_.frames.Find(kGoaway, 0) == nullptr) {
    Send(window + Frame(kPing, 0, 0, "12345678"));
  }
  EXPECT_EQ(peer_.frames.Find(kGoaway, 0), nullptr);
  EXPECT_EQ(peer_.frames.Data(1).size(), size_t{3 << 20});
}

// They are above the last stream that the GOAWAY names, so the client sends them to another server.
TEST_F(IdleTest, RequestsBehindAGoawayAreNotServed) {
  Start(Hello());
  const std::string ping = Frame(kPing, 0, 0, "12345678");
  const std::string request =
      Headers(1, GrpcFields("/t.T/Echo")) + Frame(kData, kEndStream, 1, Message("x"));
  Send(ping + ping + ping + ping + request);
  const ReceivedFrame* goaway = peer_.frames.Find(kGoaway, 0);
  ASSERT_NE(goaway, nullptr);
  EXPECT_EQ(goaway->payload.substr(0, 4), U32(0));
  EXPECT_EQ(server_->stats().requests, 0u);
}

TEST_F(IdleTest, NothingIdleWakesTheServerOften) {
  Start(Hello());
  peer_.answer_pings = true;
  world_.RunFor(env::seconds(10));
  const uint64_t events = world_.events();
  world_.RunFor(env::seconds(7000));
  EXPECT_LT(world_.events() - events, 200u);
}

// Requests whose client gives up while the server stands still, and a port without room.
class CallersTest : public IdleTest {
 protected:
  // Counts the messages and the whole bodies that reach a handler.
  struct Counter final : StreamHandler, AnswerMaker {
    explicit Counter(int& to) : count(to) {}
    void OnMessage(std::string_view) override { ++count; }
    void OnHalfClose() override {}
    void OnCancelled() override {}
    void OnBody(std::string_view, bool) override { ++count; }
    void OnUpload(std::string_view, bool last) override { count += last ? 1 : 0; }
    int& count;
  };

  void Begin(std::string first) {
    peer_.parse = false;
    Start("");
    server_->HandleStream("/t.T/Count", [this](const CallInfo&, StreamCall) {
      return std::make_unique<Counter>(count_);
    });
    server_->HandleHttpUpload("/up", [this](const HttpRequest&, HttpCall call) {
      call.Attach(std::make_unique<Counter>(count_));
    });
    server_->HandleHttpStream("/grow", [this](const HttpRequest&, HttpCall call) {
      call.Begin(200, "text/plain");
      call.Attach(std::make_unique<Counter>(count_));
    });
    world_.RunFor(env::milliseconds(100));
    Send(std::move(first));
  }
  void SendDuringStall(std::string bytes, bool leaves, env::Duration stall = env::seconds(2)) {
    for (env::sim::Process* loop : s_.process()->loops()) loop->StallFor(stall);
    Send(std::move(bytes));
    if (leaves) c_.process()->Post([this] { peer_.stream.reset(); });
    world_.RunFor(env::seconds(10));
  }
  // One tries for each loop, because they take turns to make room.
  bool NewcomerGetsIn() {
    bool served = false;
    for (size_t i = 0; i < std::max<size_t>(TestLoops(), 1) && !served; ++i) {
      Peer other;
      other.parse = false;
      c_.process()->Post([&] {
        other.waiting = "GET /none HTTP/1.1\r\nHost: s\r\n\r\n";
        other.stream = c_.process()->env().network.Connect({"s:1"});
        other.stream->Start(&other);
      });
      world_.RunFor(env::milliseconds(100));
      served = !other.received.empty();
      c_.process()->Post([&] { other.stream.reset(); });
      world_.RunFor(env::milliseconds(100));
    }
    return served;
  }

  int count_ = 0;
};

std::string Post(const char* path, size_t length = 1'000'000) {
  return absl::StrCat("POST ", path, " HTTP/1.1\r\nHost: s\r\nContent-Length: ", length,
                      "\r\n\r\n");
}
std::string Http2(const char* verb, const char* path, bool ends = false) {
  return Hello() + Headers(1, {{":method", verb}, {":scheme", "http"}, {":path", path}}, ends);
}
std::string Grpc(const char* path) { return Hello() + Headers(1, GrpcFields(path)); }
std::string OneMessage(uint8_t flags = 0) { return Frame(kData, flags, 1, Message("x")); }

struct Ending {
  std::string first, last;
  bool leaves = true;
};
class LateTest : public CallersTest, public ::testing::WithParamInterface<Ending> {};

TEST_P(LateTest, ReachesNoHandler) {
  Begin(GetParam().first);
  SendDuringStall(GetParam().last, GetParam().leaves);
  EXPECT_EQ(count_, 0);
}

INSTANTIATE_TEST_SUITE_P(
    All, LateTest,
    ::testing::Values(Ending{Grpc("/t.T/Count"), OneMessage()},
                      Ending{"", Grpc("/t.T/Count") + OneMessage()},
                      Ending{Grpc("/t.T/Count"), OneMessage() + Frame(kRst, 0, 1, U32(8)), false},
                      Ending{Http2("PUT", "/up"), Frame(kData, kEndStream, 1, "x")},
                      Ending{Http2("PUT", "/grow") + Frame(kData, 0, 1, "x"),
                             Frame(kData, 0, 1, "x")},
                      Ending{Post("/up", 1), "x"}, Ending{Post("/grow") + "x", "x"}));

// A volume's program gives up its lock like this.
TEST_F(CallersTest, AFarewellRightBeforeTheEndIsHeard) {
  Begin(Grpc("/t.T/Count"));
  SendDuringStall(OneMessage(), /*leaves=*/true, env::milliseconds(300));
  EXPECT_EQ(count_, 1);
}

struct Occupant {
  bool stays;
  std::string first;
  std::string each_second = {};
  bool reads = true;
};
class FullPortTest : public CallersTest, public ::testing::WithParamInterface<Occupant> {};

TEST_P(FullPortTest, OnlyASlowClientMakesRoom) {
  options_.max_connections = 1;
  Begin("");
  c_.process()->Post([this] { peer_.stream->SetReading(GetParam().reads); });
  Send(GetParam().first);
  EXPECT_FALSE(NewcomerGetsIn()) << "it has only just begun";
  for (int i = 0; i < 15; ++i) {
    Send(GetParam().each_second);
    world_.RunFor(env::milliseconds(900));
  }
  EXPECT_EQ(NewcomerGetsIn(), !GetParam().stays);
}

INSTANTIATE_TEST_SUITE_P(
    Slow, FullPortTest,
    ::testing::Values(Occupant{false, Post("/x"), "x"}, Occupant{false, Post("/up")},
                      Occupant{false, Post("/up"), std::string(100, 'x')},
                      Occupant{false, Post("/x", 0), "", /*reads=*/false},
                      Occupant{false, Http2("GET", "/x", /*ends=*/true)},
                      Occupant{false, Http2("PUT", "/up"), Frame(kData, 0, 1, "x")},
                      Occupant{false, Grpc("/t.T/Count")},
                      Occupant{false, Grpc("/t.T/Echo") + OneMessage()}));
INSTANTIATE_TEST_SUITE_P(
    Healthy, FullPortTest,
    ::testing::Values(Occupant{true, Post("/x"), std::string(2000, 'x')},
                      Occupant{true, Post("/up"), std::string(2000, 'x')},
                      Occupant{true, Post("/up", 1) + "x"}, Occupant{true, Post("/grow") + "x"},
                      Occupant{true, Http2("GET", "/x", /*ends=*/true),
                               Frame(kWindowUpdate, 0, 0, U32(2000)) +
                                   Frame(kWindowUpdate, 0, 1, U32(2000))},
                      Occupant{true, Grpc("/t.T/Count") + OneMessage()},
                      Occupant{true, Grpc("/t.T/Later") + OneMessage(kEndStream) +
                                         Headers(3, GrpcFields("/t.T/Echo"))}));

// An upload to /up. The parameter says how the client sends it.
enum class Framing : uint8_t { kLength, kChunks, kHttp2 };

class UploadTest : public IdleTest, public ::testing::WithParamInterface<Framing> {
 protected:
  struct Upload {
    HttpCall call;
    std::string bytes;
    int lasts = 0;
    bool consumes = true, destroyed = false;
  };
  struct Receiver final : AnswerMaker {
    explicit Receiver(Upload& u) : upload(u) {}
    ~Receiver() override { upload.destroyed = true; }
    void OnUpload(std::string_view piece, bool last) override {
      upload.bytes += piece;
      upload.lasts += last ? 1 : 0;
      if (upload.consumes) upload.call.Consume(piece.size());
    }
    Upload& upload;
  };

  void SetUp() override {
    options_.max_request_bytes = 1000;
    for (int i = 0; body_.size() < 3 * kUploadWindow; ++i) body_ += std::to_string(i);
    peer_.parse = http2();
    Start(http2() ? Hello() + Frame(kSettings, kAck, 0) : "");
    server_->HandleHttpUpload("/up", [this](const HttpRequest& request, HttpCall call) {
      EXPECT_EQ(request.body, "");
      if (request.query == "refuse") return call.Reply(401, "text/plain", "the answer");
      upload_.call = call;
      call.Attach(std::make_unique<Receiver>(upload_));
    });
  }
  void TearDown() override {
    c_.process()->Post([this] { peer_.stream.reset(); });
    world_.RunFor(env::seconds(10));
    EXPECT_EQ(server_->stats().connections, 0u);
    EXPECT_EQ(server_->stats().budget_used, 0u);
  }

  static bool http2() { return GetParam() == Framing::kHttp2; }
  void SendHeaders(const std::string& target) {
    if (http2()) {
      return Send(Headers(1, {{":method", "PUT"}, {":scheme", "http"}, {":path", target}}));
    }
    Send("PUT " + target + " HTTP/1.1\r\nHost: s\r\nExpect: 100-continue\r\n" +
         (GetParam() == Framing::kChunks ? "Transfer-Encoding: chunked"
                                         : "Content-Length: " + std::to_string(body_.size())) +
         "\r\n\r\n");
  }
  // How much of the body flow control allows in total.
  size_t Allowed() const {
    if (!http2()) return body_.size();
    size_t allowed = 32 << 10;
    for (const ReceivedFrame& frame : peer_.frames.frames) {
      if (frame.type != kWindowUpdate || frame.stream != 1) continue;
      size_t more = 0;
      for (const char c : frame.payload) more = more << 8 | static_cast<uint8_t>(c);
      allowed += more;
    }
    return allowed;
  }
  // Sends the body up to `end`, or as far as the server allows.
  void SendBody(size_t end = SIZE_MAX) {
    while (sent_ < std::min({end, body_.size(), Allowed()})) {
      std::string bytes;
      for (const size_t stop = std::min({end, body_.size(), Allowed()}); sent_ < stop;) {
        const std::string piece = body_.substr(sent_, std::min<size_t>(stop - sent_, 16'000));
        sent_ += piece.size();
        bytes += Framed(piece, sent_ == body_.size());
      }
      Send(bytes);
      world_.RunFor(env::seconds(1));
    }
  }
  static std::string Framed(const std::string& piece, bool last) {
    if (http2()) return Frame(kData, last ? kEndStream : 0, 1, piece);
    if (GetParam() == Framing::kLength) return piece;
    return absl::StrCat(absl::Hex(piece.size()), "\r\n", piece, last ? "\r\n0\r\n\r\n" : "\r\n");
  }
  void OnServer(env::Task task) {
    s_.process()->Post(std::move(task));
    world_.RunFor(env::seconds(1));
  }
  void Answer() {
    OnServer([this] { upload_.call.Reply(200, "text/plain", "the answer"); });
  }
  bool Got(std::string_view text) const { return peer_.received.find(text) != std::string::npos; }

  std::string body_;
  size_t sent_ = 0;
  Upload upload_;
};

TEST_P(UploadTest, ALongBodyArrivesAndItsAnswerMayTakeMinutes) {
  SendHeaders("/up");
  EXPECT_EQ(Got("100 Continue"), !http2());
  SendBody();
  EXPECT_TRUE(upload_.bytes == body_);
  EXPECT_EQ(upload_.lasts, 1);
  world_.RunFor(env::seconds(600));
  Answer();
  EXPECT_TRUE(Got("the answer"));
  EXPECT_FALSE(peer_.closed);
}

TEST_P(UploadTest, ARequestWithoutABodyHasALastPiece) {
  Send(http2() ? Headers(1, {{":method", "GET"}, {":scheme", "http"}, {":path", "/up"}}, true)
               : "GET /up HTTP/1.1\r\nHost: s\r\n\r\n");
  EXPECT_EQ(upload_.lasts, 1);
  Answer();
  EXPECT_TRUE(Got("the answer"));
}

TEST_P(UploadTest, IsHeldBackUntilItIsConsumed) {
  upload_.consumes = false;
  SendHeaders("/up");
  SendBody();
  world_.RunFor(env::seconds(600));
  EXPECT_GE(upload_.bytes.size(), kUploadWindow);
  EXPECT_LE(upload_.bytes.size(), kUploadWindow * 3 / 2);
  upload_.consumes = true;
  OnServer([this] { upload_.call.Consume(upload_.bytes.size()); });
  SendBody();
  EXPECT_TRUE(upload_.bytes == body_);
  EXPECT_EQ(upload_.lasts, 1);
}

TEST_P(UploadTest, ARefusedClientMaySendTheRestSlowly) {
  SendHeaders("/up?refuse");
  EXPECT_TRUE(Got("the answer"));
  EXPECT_FALSE(Got("100 Continue"));
  SendBody(2 * kUploadWindow);
  world_.RunFor(env::seconds(20));
  EXPECT_FALSE(peer_.closed);
  EXPECT_LT(server_->stats().budget_used, 2000u);
  SendBody();
  EXPECT_GT(server_->stats().bytes_received, body_.size());
  EXPECT_EQ(peer_.frames.Count(kRst, 1), 0u);
  EXPECT_EQ(server_->stats().streams, 0u);
  EXPECT_EQ(peer_.closed, !http2());
}

TEST_P(UploadTest, ARefusedClientThatFallsSilentIsEnded) {
  SendHeaders("/up?refuse");
  world_.RunFor(env::seconds(70));
  EXPECT_TRUE(http2() ? peer_.frames.Count(kRst, 1) == 1 : peer_.closed);
  EXPECT_FALSE(Got("408"));
}

TEST_P(UploadTest, AnAnswerReleasesAClientThatIsHeldBack) {
  upload_.consumes = false;
  SendHeaders("/up");
  SendBody();
  const size_t handed_out = upload_.bytes.size();
  Answer();
  SendBody();
  EXPECT_TRUE(Got("the answer"));
  EXPECT_GT(server_->stats().bytes_received, body_.size());
  EXPECT_EQ(upload_.bytes.size(), handed_out);
  EXPECT_EQ(upload_.lasts, 0);
}

TEST_P(UploadTest, ABodyThatBreaksOffHasNoLastPiece) {
  SendHeaders("/up");
  SendBody(50'000);
  c_.process()->Post([this] { peer_.stream.reset(); });
  world_.RunFor(env::seconds(1));
  EXPECT_TRUE(upload_.destroyed);
  EXPECT_EQ(upload_.lasts, 0);
}

TEST_P(UploadTest, ABodyThatStallsHasNoLastPiece) {
  SendHeaders("/up");
  SendBody(50'000);
  world_.RunFor(env::seconds(70));
  EXPECT_TRUE(Got(http2() ? "stopped in the middle" : "408"));
  EXPECT_TRUE(upload_.destroyed);
  EXPECT_EQ(upload_.lasts, 0);
}

INSTANTIATE_TEST_SUITE_P(All, UploadTest,
                         ::testing::Values(Framing::kLength, Framing::kChunks, Framing::kHttp2));

}  // namespace
}  // namespace cairn::http::testing::idle_test

// The targets http1 and http2: a byte of settings, the size of pieces, then what the other side
// sends. Whatever that is, calls end and all memory comes back.
#include "fuzz/machine.h"
#include "fuzz/target.h"
#include "src/net/http/client/client.h"
#include "src/net/http/exchange.h"
#include "src/net/http/frames/test_hpack.h"
#include "src/net/http/server.h"
#include "src/net/http/test_http2.h"

namespace cairn::http::http_target {

constexpr uint8_t kTight = 1, kSites = 2, kWaits = 4, kShutsDown = 8;
constexpr uint8_t kToClient = 16;   // http2 only: the bytes are a server's
constexpr uint8_t kExchanges = 32;  // the server is one of exchange.h
constexpr env::Duration kMoment = env::milliseconds(1);

// The other side.
struct Peer final : env::StreamHandler {
  void OnData(std::string_view bytes) override { received += bytes; }
  void OnWritable() override {}
  void OnClosed(const Status&) override { closed = true; }

  void Send(fuzz::Machine& machine, const std::vector<std::string_view>& pieces) {
    stream->Start(this);
    machine.Wait(kMoment);
    for (const std::string_view piece : pieces) {
      if (closed) return;
      stream->Write({&piece, 1});
      machine.Wait(kMoment);
    }
  }

  std::unique_ptr<env::Stream> stream;
  std::string received;
  bool closed = false;
};

struct EchoStream final : StreamHandler {
  explicit EchoStream(StreamCall c) : call(c) {}
  void OnMessage(std::string_view message) override {
    CHECK(!ended);
    call.Send(std::string(message));
  }
  void OnHalfClose() override {
    CHECK(!std::exchange(ended, true));
    call.Finish(OkStatus());
  }
  void OnCancelled() override { CHECK(!std::exchange(ended, true)); }

  StreamCall call;
  bool ended = false;
};

struct BodyTaker final : AnswerMaker {
  explicit BodyTaker(HttpCall c) : call(c) {}
  void OnBody(std::string_view body, bool whole) override {
    CHECK(!std::exchange(ended, whole));
    call.Send(std::string(body.substr(0, 8)));
    if (whole) call.End();
  }
  void OnUpload(std::string_view piece, bool last) override {
    CHECK(!std::exchange(ended, last));
    call.Consume(piece.size());
    if (last || piece.starts_with('!')) call.Reply(200, "text/plain", "taken");
  }

  HttpCall call;
  bool ended = false;
};

void AddHandlers(Server& server, env::Executor& executor) {
  const auto later = [&executor](env::Task task) {
    executor.Schedule(executor.Now() + 3 * kMoment, std::move(task));
  };
  server.HandleUnary("/t/Echo", [&](const CallInfo&, std::string_view message, UnaryCall call) {
    CHECK_LE(message.size(), server.options().max_request_bytes);
    call.Reply(std::string(message));
  });
  server.HandleUnary("/t/Late", [=](const CallInfo&, std::string_view message, UnaryCall call) {
    later([call, why = Status(StatusCode::kAborted, std::string(message))]() mutable {
      call.Fail(why);
    });
  });
  server.HandleStream("/t/Both", [](const CallInfo&, StreamCall call) {
    return std::make_unique<EchoStream>(call);
  });
  server.HandleHttp("/echo/", [&](const HttpRequest& request, HttpCall call) {
    CHECK_LE(request.body.size(), server.options().max_body_bytes());
    call.Reply(200, "text/plain", std::string(request.query) + std::string(request.body));
  });
  server.HandleHttp("/late", [=](const HttpRequest&, HttpCall call) {
    later([call]() mutable { call.Reply(200, "text/html", "late"); });
  });
  server.HandleHttpStream("/open", [](const HttpRequest& request, HttpCall call) {
    call.Begin(200, "application/json");
    if (request.body_whole) return call.End();
    call.Attach(std::make_unique<BodyTaker>(call));
  });
  server.HandleHttpUpload("/upload", [](const HttpRequest&, HttpCall call) {
    call.Attach(std::make_unique<BodyTaker>(call));
  });
}

// The letters of the target say what it does: 'l' acts late, 'n' answers without the body, and 'p'
// pauses after each piece.
struct ExchangeTaker final : ExchangeHandler {
  struct Taker final : AnswerMaker {
    Taker(ExchangeTaker& o, Exchange e, bool p) : owner(o), exchange(e), pauses(p) {}
    void OnUpload(std::string_view piece, bool last) override {
      CHECK(!exchange.ended() && !std::exchange(ended, last));
      if (last || piece.starts_with('!')) return exchange.Begin(200, {}, 0);
      if (!pauses) return;
      exchange.PauseBody();
      owner.Later([e = exchange]() mutable { e.ReadBody(); });
    }
    ExchangeTaker& owner;
    Exchange exchange;
    bool pauses;
    bool ended = false;
  };

  explicit ExchangeTaker(env::Executor& e) : executor(e) {}
  void Later(env::Task task) { executor.Schedule(executor.Now() + 3 * kMoment, std::move(task)); }
  void OnRequest(const RawRequest& request, Exchange exchange) override {
    const auto has = [&](char c) { return request.target.find(c) != std::string_view::npos; };
    exchange.Attach(std::make_unique<Taker>(*this, exchange, has('p')));
    auto act = [&request, exchange, refuses = has('n')]() mutable {
      if (exchange.ended()) return;
      if (!refuses) return exchange.ReadBody();
      AnswerFields fields;
      for (const Field& field : request.fields) fields.Add(field.name, field.value);
      exchange.Reply(403, fields, request.target);
    };
    has('l') ? Later(act) : act();
  }
  void OnRefused(int status, Exchange exchange) override { exchange.Reply(status, {}, "refused"); }

  env::Executor& executor;
};

Options OptionsOf(uint8_t settings) {
  Options options;
  options.metadata = {"token"};
  options.idle_request_timeout = options.idle_http1_timeout = env::seconds(1);
  options.keepalive_interval = options.keepalive_timeout = env::seconds(1);
  if ((settings & kTight) != 0) {
    options.max_request_bytes = 64;
    options.max_header_bytes = 512;
    options.max_concurrent_streams = 2;
    options.connection_budget_bytes = 1024;
    options.server_budget_bytes = 2048;
  }
  if ((settings & kSites) != 0) {
    options.cors_origins = {"http://page"};
    options.allowed_hosts = {"test"};
    options.site_field = "site";
    options.site_domain = "stores";
  }
  return options;
}

void ToServer(uint8_t settings, const std::vector<std::string_view>& pieces) {
  fuzz::Machine machine;
  ExchangeTaker taker(machine.env().executor);
  const auto server = (settings & kExchanges) != 0
                          ? NewExchangeServer(machine.env(), OptionsOf(settings), &taker)
                          : Server::Create(machine.env(), OptionsOf(settings));
  AddHandlers(*server, machine.env().executor);
  Peer client;
  client.stream = machine.env().network.Connect(server->Listen({"m:1"}).value());
  client.Send(machine, pieces);
  bool down = (settings & kShutsDown) == 0;
  if (!down) server->Shutdown(env::seconds(2), [&down] { down = true; });
  machine.Wait((settings & kWaits) != 0 ? env::seconds(4) : 5 * kMoment);
  client.stream.reset();
  CHECK(machine.WaitUntil([&] { return down && server->stats().connections == 0; }));
  CHECK_EQ(server->stats().budget_used, 0u);
  CHECK_EQ(server->stats().streams, 0u);
  // HTTP/2 begins with the length of a short frame.
  const std::string& answer = client.received;
  CHECK(answer.empty() || answer.starts_with("HTTP/1.1 ") || answer.starts_with('\0'));
}

struct Endings final : UnaryReceiver, StreamReceiver {
  void OnReply(uint64_t tag, const Status& status, std::string_view message) override {
    CHECK(status.ok() || message.empty());
    ++ends[tag];
  }
  void OnMessage(std::string_view) override { CHECK_EQ(ends[2], 0); }
  void OnDone(const Status&) override { ++ends[2]; }
  std::array<int, 3> ends{};
};

void ToClient(const std::vector<std::string_view>& pieces) {
  fuzz::Machine machine;
  Peer server;
  const auto listener = machine.env().network.Listen(
      {"m:1"},
      [&server](std::unique_ptr<env::Stream> stream) { server.stream = std::move(stream); });
  Endings endings;
  ClientOptions options;
  options.max_message_bytes = 1 << 20;
  GrpcClient client(machine.env(), machine.env().network.Connect({"m:1"}), options,
                    [](const Status&) {});
  const ClientMethod method = client.AddMethod("/t/Echo");
  client.Unary(method, "one", &endings, 0);
  client.Unary(method, "two", &endings, 1, 20 * kMoment);
  const ClientCallId stream = client.OpenStream(method, &endings);
  CHECK(machine.WaitUntil([&] { return server.stream != nullptr; }));
  server.Send(machine, pieces);
  client.Send(stream, "three");
  server.stream.reset();
  CHECK(machine.WaitUntil([&] { return client.in_flight() == 0; }));
  for (const int ends : endings.ends) CHECK_EQ(ends, 1);
}

void ReadHttp1(std::string_view input) {
  const uint8_t settings = fuzz::TakeByte(input), size = fuzz::TakeByte(input);
  ToServer(settings, fuzz::Pieces(input, size));
}

void ReadHttp2(std::string_view input) {
  const uint8_t settings = fuzz::TakeByte(input), size = fuzz::TakeByte(input);
  if ((settings & kToClient) != 0) return ToClient(fuzz::Pieces(input, size));
  const std::string bytes = testing::Hello() + std::string(input);
  ToServer(settings, fuzz::Pieces(bytes, size));
}

std::vector<std::string> WithSettings(const std::vector<std::string>& conversations) {
  std::vector<std::string> seeds;
  for (const std::string& bytes : conversations) {
    seeds.push_back(fuzz::WithByte(0, fuzz::WithByte(0, bytes)));
    seeds.push_back(fuzz::WithByte(kTight | kSites | kWaits, fuzz::WithByte(30, bytes)));
  }
  return seeds;
}

// We have no encoder for these requests.
std::vector<std::string> Http1Seeds() {
  const std::string head = " HTTP/1.1\r\nHost: test\r\n";
  const std::string chunks =
      "Transfer-Encoding: chunked\r\n\r\n3;a=b\r\nabc\r\n1\r\n!\r\n0\r\n\r\n";
  const std::string body = "Expect: 100-continue\r\nContent-Length: 4\r\n\r\nbody";
  std::vector<std::string> seeds = WithSettings({
      "GET /late" + head + "\r\nHEAD http://a/echo/x?y" + head + "token: t\r\nsite: a\r\n\r\n",
      "OPTIONS *" + head + "Origin: http://page\r\n\r\n",
      "GET /open HTTP/1.0\r\nHost: a.stores:1\r\nConnection: keep-alive\r\n\r\n",
      "POST /echo/" + head + body + "POST /open" + head + chunks,
      "PUT /upload" + head + body + "PUT /upload" + head + chunks,
  });
  const std::string puts =
      "PUT /l" + head + body + "PUT /p" + head + chunks + "PUT /n" + head + chunks;
  seeds.push_back(fuzz::WithByte(kExchanges | kWaits, fuzz::WithByte(7, puts)));
  return seeds;
}

std::vector<std::string> Http2Seeds() {
  using namespace testing;
  const auto call = [](uint32_t stream, const std::string& path, const Fields& more = {}) {
    return Headers(stream, GrpcFields(path, more)) + Frame(kData, 0, stream, Message("one"));
  };
  const auto end = [](uint32_t stream) { return Frame(kData, kEndStream, stream); };
  const auto post = [&](uint32_t stream, const std::string& path) {
    const Fields fields = {{":method", "POST"},    {":scheme", "http"},       {":path", path},
                           {":authority", "test"}, {"origin", "http://page"}, {"site", "a"}};
    return Headers(stream, fields) + Frame(kData, 0, stream, "body") + end(stream);
  };
  const std::string control = Frame(kSettings, 0, 0, U32(4).substr(2) + U32(5)) +
                              Frame(kSettings, kAck, 0) + Frame(kPing, 0, 0, "12345678") +
                              Frame(kWindowUpdate, 0, 0, U32(9));
  const std::string farewell = Frame(kWindowUpdate, 0, 5, U32(9)) + Frame(kRst, 0, 3, U32(8)) +
                               Frame(kGoaway, 0, 0, U32(0) + U32(0));
  std::vector<std::string> seeds = WithSettings({
      call(1, "/t/Echo", {{"token", "t"}, {"grpc-encoding", "identity"}}) + end(1),
      call(1, "/t/Late", {{"grpc-timeout", "2m"}}) + end(1),
      control + call(3, "/t/Both") + call(5, "/t/Both") + end(5) + farewell,
      Headers(1, GrpcFields("/t/Echo")) + Frame(kData, 0, 1, '\0' + U32(40'000) + "large"),
      post(1, "/echo/?a") + post(3, "/late"),
      post(1, "/open") + post(3, "/upload"),
  });
  const std::string head = Block({{":status", "200"}, {"content-type", "application/grpc"}});
  const auto answer = [&](uint32_t stream, const std::string& status) {
    return Frame(kHeaders, 0, stream, head) + Frame(kContinuation, kEndHeaders, stream) +
           Frame(kData, 0, stream, Message("one")) +
           Headers(stream, {{"grpc-status", status}, {"grpc-message", "a%20b"}}, true);
  };
  for (const std::string& bytes : {answer(1, "0") + answer(5, "3"), farewell}) {
    seeds.push_back(fuzz::WithByte(kToClient, fuzz::WithByte(0, control + bytes)));
  }
  return seeds;
}

// The target hpack: header blocks, each after a byte with its length.
void ReadHpack(std::string_view input) {
  h2::HpackDecoder ours;
  testing::OtherHpack other;
  while (!input.empty()) {
    const uint8_t size = fuzz::TakeByte(input);
    const std::string_view block = input.substr(0, size);
    input.remove_prefix(block.size());
    const auto fields = testing::DecodeAll(ours, block);
    CHECK(fields == other.Decode(block));
    if (!fields) return;
  }
}

std::vector<std::string> HpackSeeds() {
  testing::OtherHpack other;
  std::string seed;
  for (const uint32_t limit : {4096u, 300u, 300u, 0u}) {
    other.SetTableLimit(limit);
    const std::string block = other.Encode(testing::GrpcFields("/t/Echo", {{"token", "secret"}}));
    seed += fuzz::WithByte(static_cast<uint8_t>(block.size()), block);
  }
  return {seed};
}

const bool kAdded = fuzz::AddTarget("hpack", {ReadHpack, HpackSeeds}) &&
                    fuzz::AddTarget("http1", {ReadHttp1, Http1Seeds}) &&
                    fuzz::AddTarget("http2", {ReadHttp2, Http2Seeds});

}  // namespace cairn::http::http_target

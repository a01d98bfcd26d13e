#include "src/net/http/loops/loop_forwarder.h"

#include <utility>

#include "src/base/check.h"
#include "src/base/mutation.h"
#include "src/base/slots.h"
#include "src/net/http/http2/http2_stream.h"

namespace cairn::http {
namespace {

// Totals go with the next calls, or after this time. So a short answer does not wake the main loop
// once more.
constexpr env::Duration kReportAfter = env::milliseconds(10);

}  // namespace

// OnHandled tells of the stream's end.
class Forwarder::Messages final : public StreamHandler {
 public:
  Messages(Forwarder& forwarder, CallRef call) : to_(forwarder), id_(forwarder.IdOf(call)) {}

  void OnMessage(std::string_view message) override {
    to_.Add(Kind::kMessage, id_);
    to_.out_.texts.Add(message);
  }
  void OnHalfClose() override { to_.Add(Kind::kHalfClose, id_); }
  void OnCancelled() override {}

 private:
  Forwarder& to_;
  const CallId id_;
};

// For each request without gRPC. It also tells of its end.
class Forwarder::Body final : public AnswerMaker {
 public:
  Body(Forwarder& forwarder, CallRef call, size_t seen)
      : to_(forwarder), call_(call), id_(forwarder.IdOf(call)), seen_(seen) {}
  ~Body() override {
    // Otherwise the number may belong to another connection by now.
    if (call_.session() != nullptr) to_.Add(Kind::kEnded, id_);
  }

  void OnBody(std::string_view body, bool whole) override {
    OnUpload(body.substr(std::exchange(seen_, body.size())), whole);
  }
  void OnUpload(std::string_view piece, bool last) override {
    to_.Add(Kind::kBody, id_).whole = last;
    to_.out_.texts.Add(piece);
  }

 private:
  Forwarder& to_;
  const CallRef call_;
  const CallId id_;
  size_t seen_;
};

Forwarder::Forwarder(env::SideLoop& loop, const Slack& slack, Deliver deliver)
    : loop_(loop),
      executor_(loop.env().executor),
      slack_(slack),
      deliver_(std::move(deliver)),
      inlet_(loop.env().network),
      send_(executor_, [this] { Send(); }) {}

Forwarder::~Forwarder() {
  server_.reset();  // its connections still report here
  executor_.Cancel(report_timer_);
}

Status Forwarder::Open(Options options, const WrapNetwork& wrap) {
  env::FileSystem& files = loop_.env().files;
  if (wrap) {
    auto wrapped = wrap({executor_, files, inlet_});
    if (!wrapped.ok()) return wrapped.status();
    wrapped_ = *std::move(wrapped);
  }
  options.max_connections = SIZE_MAX;  // the main loop counts them
  env::Network& network = wrapped_ != nullptr ? *wrapped_ : inlet_;
  server_ = NewServer({executor_, files, network}, options, &context_);
  context_->forwarding = this;
  return OkStatus();
}

void Forwarder::Listen(uint32_t port, std::string site, const env::Address& address,
                       env::Address bound) {
  inlet_.Prepare(port, std::move(bound));
  const Result<env::Address> listening = server_->ListenFor(std::move(site), address);
  CHECK(listening.ok(), listening.status().message());
}

void Forwarder::Accept(uint32_t port, std::unique_ptr<env::Stream> stream, bool crowded) {
  ++arrived_;
  if (!crowded || context_->close_idle_connection()) inlet_.Accept(port, std::move(stream));
  Report();
}

// ---- To the main loop.

CallId Forwarder::IdOf(const Connection& connection, CallRef call) const {
  const uint32_t number = connection.number();
  return {{number, entries_[number].serial}, call.index(), call.stream()};
}

LoopEvent& Forwarder::Add(Kind kind, const CallId& call) {
  send_.Request();
  return out_.Add(kind, call);
}

LoopEvent& Forwarder::AddCall(Kind kind, CallRef call, std::string_view site,
                              std::span<const std::string> metadata) {
  LoopEvent& event = Add(kind, IdOf(call));
  DCHECK(metadata.size() == context_->options.metadata.size());
  out_.texts.Add(site);
  for (const std::string& value : metadata) out_.texts.Add(value);
  return event;
}

void Forwarder::AddGrpc(Kind kind, CallRef call, const CallInfo& info, Method* method) {
  LoopEvent& event = AddCall(kind, call, info.site, info.metadata);
  event.method = method;
  event.started = executor_.Now();
  event.deadline = info.deadline;
}

void Forwarder::AddMethod(const std::string& path, bool stream, Method* method) {
  if (stream) {
    server_->HandleStream(path, [this, method](const CallInfo& info, StreamCall call) {
      AddGrpc(Kind::kStream, call.ref(), info, method);
      return std::make_unique<Messages>(*this, call.ref());
    });
  } else {
    server_->HandleUnary(
        path, [this, method](const CallInfo& info, std::string_view message, UnaryCall call) {
          AddGrpc(Kind::kUnary, call.ref(), info, method);
          out_.texts.Add(message);
        });
  }
  main_methods_[context_->router.FindMethod(path)] = method;
}

void Forwarder::AddHttp(std::string prefix, HttpRoute::Body body, HttpRoute* route) {
  const auto forward = [this, route](const HttpRequest& request, HttpCall call) {
    LoopEvent& event = AddCall(Kind::kHttp, call.ref(), request.site, request.metadata);
    event.route = route;
    event.whole = request.body_whole;
    event.stays = request.body_stays;
    for (const auto text : {request.method, request.path, request.query, request.body}) {
      out_.texts.Add(text);
    }
    call.Attach(std::make_unique<Body>(*this, call.ref(), request.body.size()));
  };
  context_->router.AddHttp(std::move(prefix), {forward, body});
}

uint32_t Forwarder::OnOpened(Connection& connection) {
  const uint32_t number = TakeSlot(entries_, free_);
  Entry& entry = entries_[number];
  entry.connection = &connection;
  entry.received = 0;
  Add(Kind::kOpened, {{number, ++entry.serial}});
  out_.texts.Add(connection.peer());
  out_.texts.Add(connection.common_name());
  return number;
}

void Forwarder::OnClosed(Connection& connection) {
  Add(Kind::kClosed, IdOf(connection));
  entries_[connection.number()].connection = nullptr;
  free_.push_back(connection.number());
}

void Forwarder::OnChanged(Connection& connection) {
  NoteChanged(connection.number());
  Report();
}

void Forwarder::OnRead(Connection& connection) {
  OnChanged(connection);
  if (!in_round_) return;
  any_held_ = true;
  connection.Hold(true);
}

void Forwarder::NoteChanged(uint32_t number) {
  if (!std::exchange(entries_[number].changed, true)) changed_.push_back(number);
}

void Forwarder::OnLarge(const Http2Stream& stream) {
  LoopEvent& event = Add(Kind::kLarge, IdOf(stream.ref));
  event.bytes = stream.in.awaited_room;
  event.method = main_methods_.at(stream.method);
  event.started = stream.started;
  out_.texts.Add(stream.head.site);
}

void Forwarder::OnSent(const Connection& connection, CallRef call, size_t bytes) {
  const CallId id = IdOf(connection, call);
  const bool again = !out_.events.empty() && out_.events.back().kind == Kind::kSent &&
                     out_.events.back().call == id;
  if (again && MUTATION("loop-credit-lost")) return;
  (again ? out_.events.back() : Add(Kind::kSent, id)).bytes += bytes;
}

void Forwarder::OnHandled(const Http2Stream& stream, StatusCode code) {
  if (ending_) return;
  const bool known = stream.dispatched || stream.handler != nullptr;
  LoopEvent& event = Add(known ? Kind::kEnded : Kind::kRefused, IdOf(stream.ref));
  event.code = code;
  event.method = main_methods_.at(stream.method);
  event.started = stream.started;
}

size_t Forwarder::Growth() const {
  const size_t known = told_.stats.budget_used + (received_ - told_.received);
  return std::max(OwnBytes(), known) - known;
}

void Forwarder::Report() {
  UpdateReading();
  const size_t drift = Distance(OwnBytes(), told_.stats.budget_used) + received_ - told_.received;
  if (drift > slack_.step || (context_->paused && Growth() > 0)) return send_.Request();
  if (report_timer_ != env::TimerId()) return;
  report_timer_ = executor_.Schedule(executor_.Now() + kReportAfter, [this] {
    report_timer_ = {};
    if (!changed_.empty() || arrived_ != told_.arrived || received_ != told_.received) {
      send_.Request();
    }
  });
}

void Forwarder::Send() {
  told_ = {context_->stats, received_, arrived_, told_.weight + out_.bytes() + Growth()};
  told_.stats.budget_used = OwnBytes();
  LoopBatch to_main{out_.Take(), {}, told_};
  to_main.connections.reserve(changed_.size());
  for (const uint32_t number : changed_) {
    Entry& entry = entries_[number];
    entry.changed = false;
    if (entry.connection == nullptr) continue;
    const Session* const session = entry.connection->session();
    to_main.connections.push_back({{number, entry.serial},
                                   entry.connection->charged(),
                                   session != nullptr ? session->Backlog() : 0,
                                   entry.received});
  }
  changed_.clear();
  deliver_(std::move(to_main));
  UpdateReading();
}

// All connections pause, because each further read could bring another buffer of requests.
void Forwarder::UpdateReading() {
  const bool ahead = told_.weight - taken_ + out_.bytes() + Growth() > slack_.window;
  if (std::exchange(context_->paused, ahead) != ahead) {
    if (ahead) in_round_ = interrupted_ = true;
    for (const Entry& entry : entries_) {
      if (entry.connection != nullptr) entry.connection->UpdateReading();
    }
  }
  if (ahead || passing_ || !(in_round_ || read_wanted_)) return;
  if (!any_held_ && std::exchange(read_wanted_, false)) read_covered_ = true;
  passing_ = true;
  interrupted_ = false;
  loop_.AfterReading([this] {
    passing_ = false;
    if (!interrupted_) EndRound();
    UpdateReading();
  });
}

void Forwarder::EndRound() {
  in_round_ = false;
  if (std::exchange(read_covered_, false)) Add(Kind::kRead, {});
  if (!std::exchange(any_held_, false)) return;
  for (const Entry& entry : entries_) {
    if (entry.connection != nullptr) entry.connection->Hold(false);
  }
}

// ---- From the main loop.

void Forwarder::Receive(MainBatch& from_main) {
  context_->stats.budget_used = OwnBytes() + from_main.elsewhere;
  elsewhere_ = from_main.elsewhere;
  taken_ = from_main.taken;
  for (const MainEvent& event : from_main.batch.events) {
    Apply(event, {from_main.batch.texts, event.texts});
  }
  Report();
}

void Forwarder::Apply(const MainEvent& event, Texts::Reader texts) {
  if (event.kind == MainEvent::Kind::kRead) {
    read_wanted_ = true;
    return;
  }
  if (event.kind == MainEvent::Kind::kShutdown) {
    return server_->Shutdown(env::Duration(event.number), [this] { Add(Kind::kShutDown, {}); });
  }
  received_ += event.charged;
  const ConnectionId id = event.call.connection;
  Entry& entry = entries_[id.number];
  if (entry.connection == nullptr) return;
  if (entry.serial != id.serial && !MUTATION("loop-answer-to-reused-number")) return;
  if (event.kind == MainEvent::Kind::kClose) return entry.connection->Close();
  entry.received += event.charged;
  NoteChanged(id.number);
  ending_ = event.last;
  if (Session* const session = entry.connection->session()) ApplyToCall(*session, event, texts);
  ending_ = false;
}

void Forwarder::ApplyToCall(Session& session, const MainEvent& event, Texts::Reader texts) {
  using enum MainEvent::Kind;
  const CallRef call = session.Ref(event.call.index, event.call.stream);
  const auto status = [&] { return Status(static_cast<StatusCode>(event.number), texts.Take()); };
  const auto http_status = static_cast<int>(event.number);
  switch (event.kind) {
    case kReply:
      return session.Reply(call, texts.Take(), /*wrote=*/true);
    case kSend:
      if (texts.next_is_long()) {
        session.Send(call, texts.Take());
      } else {
        const std::string_view message = texts.View();
        session.TrySend(call, {&message, 1}, SIZE_MAX);  // joins short messages
      }
      return;
    case kBegin:
      return session.Begin(call, event.number, /*wrote=*/true);
    case kPiece:
      session.SendPiece(call, texts.Take());
      return;
    case kFinish:
      return session.Finish(call, status());
    case kAbort:
      return session.Abort(call, status());
    case kFail:
      return session.Fail(call, status());
    // The request may have come whole meanwhile. It is then being served, and must not be refused.
    case kRefuseWaiting:
      if (session.AwaitsRoom(call)) session.RefuseWaiting(call, status());
      return;
    case kLetIn:
      if (session.AwaitsRoom(call)) session.LetIn(call);
      return;
    case kHttpReply: {
      const std::string_view type = texts.View();
      return session.HttpReply(call, http_status, type, texts.Take());
    }
    case kHttpBegin:
      return session.HttpBegin(call, http_status, texts.View());
    case kHttpSend:
      session.HttpSend(call, texts.Take());
      return;
    case kHttpEnd:
      return session.HttpEnd(call);
    case kHttpBreak:
      return session.HttpBreak(call);
    case kHttpConsume:
      return session.HttpConsume(call, event.number);
    case kClose:
    case kRead:
    case kShutdown:
      return;
  }
}

}  // namespace cairn::http

#include "src/net/http/loops/loop_forwarder.h"

#include <algorithm>
#include <bit>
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
// Without a limit, reports would pile up for a lane that is stuck.
constexpr uint32_t kMostQueuedReports = 64;

uint64_t BitOfLink(size_t lane) { return uint64_t{1} << lane; }
size_t FirstLink(uint64_t bits) { return static_cast<size_t>(std::countr_zero(bits)); }

}  // namespace

// OnHandled tells of the stream's end.
class Forwarder::Messages final : public StreamHandler {
 public:
  Messages(Forwarder& forwarder, Link& link, CallRef call)
      : to_(forwarder), link_(link), id_(forwarder.IdOf(call)) {}

  void OnMessage(std::string_view message) override {
    to_.Add(link_, Kind::kMessage, id_);
    link_.out.texts.Add(message);
  }
  void OnHalfClose() override { to_.Add(link_, Kind::kHalfClose, id_); }
  void OnCancelled() override {}

 private:
  Forwarder& to_;
  Link& link_;
  const CallId id_;
};

// For each request without gRPC. It also tells of its end.
class Forwarder::Body final : public AnswerMaker {
 public:
  Body(Forwarder& forwarder, CallRef call, size_t seen)
      : to_(forwarder), call_(call), id_(forwarder.IdOf(call)), seen_(seen) {}
  ~Body() override {
    // Otherwise the number may belong to another connection by now.
    if (call_.session() != nullptr) to_.Add(to_.main(), Kind::kEnded, id_);
  }

  void OnBody(std::string_view body, bool whole) override {
    OnUpload(body.substr(std::exchange(seen_, body.size())), whole);
  }
  void OnUpload(std::string_view piece, bool last) override {
    to_.Add(to_.main(), Kind::kBody, id_).whole = last;
    to_.main().out.texts.Add(piece);
  }

 private:
  Forwarder& to_;
  const CallRef call_;
  const CallId id_;
  size_t seen_;
};

Forwarder::Forwarder(env::SideLoop& loop, const Slack& slack, SharedCounts& shared)
    : loop_(loop),
      executor_(loop.env().executor),
      slack_(slack),
      shared_(shared),
      inlet_(loop.env().network),
      send_(executor_, [this] { SendDue(); }) {}

Forwarder::~Forwarder() {
  server_.reset();  // its connections still report here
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

// ---- Where calls go.

void Forwarder::AllowOnLanes(size_t method) {
  if (on_lanes_.size() <= method) on_lanes_.resize(method + 1);
  on_lanes_[method] = true;
}

void Forwarder::Steer(env::Lane lane, const std::string& site, bool on) {
  std::vector<env::Lane>& lanes = steerings_[site];
  std::erase(lanes, lane);
  if (on) lanes.insert(std::ranges::lower_bound(lanes, lane), lane);
  if (lanes.empty()) steerings_.erase(site);
}

env::Lane Forwarder::Choose(const CallId& call, std::string_view site, const Method& method) {
  if (steerings_.empty() || PinOf(call)) return env::kMainLoop;
  const auto found = steerings_.find(absl::string_view(site.data(), site.size()));
  if (found == steerings_.end() || method.number >= on_lanes_.size() || !on_lanes_[method.number])
    return env::kMainLoop;
  const std::vector<env::Lane>& lanes = found->second;
  Entry& entry = entries_[call.connection.number];
  if (lanes.size() > 1 && !entry.ticket) entry.ticket = shared_.tickets++;
  const env::Lane lane = lanes[entry.ticket.value_or(0) % lanes.size()];
  if ((entry.known & BitOfLink(lane)) == 0) {
    // Newcomers are not paused, so they could fill the link without end. The main loop can refuse them.
    if (links_[lane].weight() > slack_.window) return env::kMainLoop;
    Introduce(call.connection.number, lane);
    NoteChanged(call.connection.number);
  }
  Pin(call, lane);
  return lane;
}

void Forwarder::Pin(const CallId& call, env::Lane lane) {
  auto& calls = entries_[call.connection.number].calls;
  if (calls.size() <= call.index) calls.resize(call.index + 1);
  calls[call.index] = {call.stream, lane};
}

std::optional<env::Lane> Forwarder::PinOf(const CallId& call) const {
  const auto& calls = entries_[call.connection.number].calls;
  if (call.index >= calls.size() || calls[call.index].first != call.stream) return std::nullopt;
  return calls[call.index].second;
}

void Forwarder::Introduce(uint32_t number, env::Lane lane) {
  Entry& entry = entries_[number];
  Link& link = links_.at(lane);
  entry.known |= BitOfLink(lane);
  link.received_by.resize(entries_.size());
  link.received_by[number] = 0;
  Add(link, Kind::kOpened, {{number, entry.serial}});
  link.out.texts.Add(entry.connection->peer());
  link.out.texts.Add(entry.connection->common_name());
}

// ---- To the main loop and the lanes.

CallId Forwarder::IdOf(const Connection& connection, CallRef call) const {
  const uint32_t number = connection.number();
  return {{number, entries_[number].serial}, call.index(), call.stream()};
}

LoopEvent& Forwarder::Add(Link& link, Kind kind, const CallId& call) {
  RequestSend(link);
  return link.out.Add(kind, call);
}

LoopEvent& Forwarder::AddCall(Link& link, Kind kind, const CallId& call, std::string_view site,
                              std::span<const std::string> metadata) {
  LoopEvent& event = Add(link, kind, call);
  DCHECK(metadata.size() == context_->options.metadata.size());
  link.out.texts.Add(site);
  for (const std::string& value : metadata) link.out.texts.Add(value);
  return event;
}

Forwarder::Link& Forwarder::AddGrpc(Kind kind, CallRef call, const CallInfo& info, Method* method) {
  const CallId id = IdOf(call);
  Link& link = links_[Choose(id, info.site, *method)];
  LoopEvent& event = AddCall(link, kind, id, info.site, info.metadata);
  event.method = method;
  event.started = executor_.Now();
  event.deadline = info.deadline;
  return link;
}

void Forwarder::AddMethod(const std::string& path, bool stream, Method* method) {
  if (stream) {
    server_->HandleStream(path, [this, method](const CallInfo& info, StreamCall call) {
      Link& link = AddGrpc(Kind::kStream, call.ref(), info, method);
      return std::make_unique<Messages>(*this, link, call.ref());
    });
  } else {
    server_->HandleUnary(
        path, [this, method](const CallInfo& info, std::string_view message, UnaryCall call) {
          AddGrpc(Kind::kUnary, call.ref(), info, method).out.texts.Add(message);
        });
  }
  main_methods_[context_->router.FindMethod(path)] = method;
}

void Forwarder::AddHttp(std::string prefix, HttpRoute::Body body, HttpRoute* route) {
  const auto forward = [this, route](const HttpRequest& request, HttpCall call) {
    LoopEvent& event =
        AddCall(main(), Kind::kHttp, IdOf(call.ref()), request.site, request.metadata);
    event.route = route;
    event.whole = request.body_whole;
    event.stays = request.body_stays;
    for (const auto text : {request.method, request.path, request.query, request.body}) {
      main().out.texts.Add(text);
    }
    call.Attach(std::make_unique<Body>(*this, call.ref(), request.body.size()));
  };
  context_->router.AddHttp(std::move(prefix), {forward, body});
}

uint32_t Forwarder::OnOpened(Connection& connection) {
  const uint32_t number = TakeSlot(entries_, free_);
  Entry& entry = entries_[number];
  entry.connection = &connection;
  ++entry.serial;
  Introduce(number, env::kMainLoop);
  UpdatePause(entry);
  return number;
}

void Forwarder::OnClosed(Connection& connection) {
  Entry& entry = entries_[connection.number()];
  if (entry.owed_pass != 0) pass_wanted_ = true;
  for (uint64_t bits = entry.known; bits != 0; bits &= bits - 1)
    Add(links_[FirstLink(bits)], Kind::kClosed, IdOf(connection));
  entry = {.serial = entry.serial, .changed = entry.changed};
  free_.push_back(connection.number());
  ReportLater();
}

void Forwarder::OnChanged(Connection& connection) {
  NoteChanged(connection.number());
  Report();
}

void Forwarder::OnRead(Connection& connection) {
  OnChanged(connection);
  if (in_round_ == 0) return;
  Entry& entry = entries_[connection.number()];
  entry.held |= in_round_ & entry.known;
  entry.owed_pass = 0;
  UpdatePause(entry);
}

void Forwarder::NoteChanged(uint32_t number) {
  Entry& entry = entries_[number];
  for (uint64_t bits = entry.known & ~entry.changed; bits != 0; bits &= bits - 1)
    links_[FirstLink(bits)].changed.push_back(number);
  entry.changed |= entry.known;
}

void Forwarder::OnLarge(const Http2Stream& stream) {
  const CallId id = IdOf(stream.ref);
  Pin(id, env::kMainLoop);  // its place in the admission is there
  LoopEvent& event = Add(main(), Kind::kLarge, id);
  event.bytes = stream.in.awaited_room;
  event.method = main_methods_.at(stream.method);
  event.started = stream.started;
  main().out.texts.Add(stream.head.site);
}

void Forwarder::OnSent(const Connection& connection, CallRef call, size_t bytes, size_t window) {
  const CallId id = IdOf(connection, call);
  Link& link = LinkOf(id);
  const bool again = !link.out.events.empty() && link.out.events.back().kind == Kind::kSent &&
                     link.out.events.back().call == id;
  if (again && MUTATION("loop-credit-lost")) return;
  LoopEvent& event = again ? link.out.events.back() : Add(link, Kind::kSent, id);
  event.bytes += bytes;
  event.window = static_cast<uint32_t>(window);
}

void Forwarder::OnHandled(const Http2Stream& stream, StatusCode code) {
  if (ending_) return;
  const bool known = stream.dispatched || stream.handler != nullptr;
  const CallId id = IdOf(stream.ref);
  LoopEvent& event = known ? Add(LinkOf(id), Kind::kEnded, id) : Add(main(), Kind::kRefused, id);
  event.code = code;
  event.method = main_methods_.at(stream.method);
  event.started = stream.started;
}

size_t Forwarder::Growth() const {
  const size_t known = links_.front().told.stats.budget_used + newly_received_;
  return std::max(OwnBytes(), known) - known;
}

void Forwarder::Report() {
  UpdateReading();
  for (Link& link : links_) {
    const size_t received = &link == &main() ? newly_received_ : link.received - link.told.received;
    if (Distance(OwnBytes(), link.told.stats.budget_used) + received > slack_.step)
      RequestSend(link);
  }
  if ((full_ & BitOfLink(env::kMainLoop)) != 0 && Growth() > 0) RequestSend(main());
  ReportLater();
}

// An idle lane does not hear of small growth. It does hear of free memory, for which it may wait.
void Forwarder::ReportLater() {
  if (report_timer_.waiting()) return;
  report_timer_.After(kReportAfter, [this] {
    if (arrived_ != main().told.arrived) RequestSend(main());
    for (Link& link : links_) {
      if (!link.changed.empty() || link.received != link.told.received ||
          OwnBytes() < link.told.stats.budget_used ||
          context_->stats.unsent_bytes < link.told.stats.unsent_bytes) {
        RequestSend(link);
      }
    }
  });
}

void Forwarder::RequestSend(Link& link) {
  link.due = true;
  send_.Request();
}

// The main loop is last, because Kind::kRead also speaks of the lanes' batches.
void Forwarder::SendDue() {
  for (size_t lane = links_.size(); lane-- > 0;) {
    if (std::exchange(links_[lane].due, false)) Send(lane);
  }
  UpdateReading();
}

void Forwarder::Send(size_t lane) {
  Link& link = links_[lane];
  if (lane == env::kMainLoop) {
    link.told.weight += Growth();
    newly_received_ = 0;
  } else if (link.out.events.empty()) {
    if (shared_.queued_reports[lane] >= kMostQueuedReports) return ReportLater();
    ++shared_.queued_reports[lane];
  }
  link.told = {context_->stats, link.received, arrived_, link.told.weight + link.out.bytes()};
  link.told.stats.budget_used = OwnBytes();
  LoopBatch batch{link.out.Take(), {}, link.told};
  batch.connections.reserve(link.changed.size());
  for (const uint32_t number : link.changed) {
    Entry& entry = entries_[number];
    entry.changed &= ~BitOfLink(lane);
    if ((entry.known & BitOfLink(lane)) == 0) continue;
    batch.connections.push_back({{number, entry.serial},
                                 entry.connection->charged(),
                                 entry.connection->unsent(),
                                 link.received_by[number]});
  }
  link.changed.clear();
  link.deliver(std::move(batch));
}

// A link's connections all pause, because each further read could bring another buffer of requests.
void Forwarder::UpdateReading() {
  uint64_t full = main().weight() + Growth() > slack_.window ? BitOfLink(env::kMainLoop) : 0;
  for (size_t lane = 1; lane < links_.size(); ++lane) {
    if (links_[lane].weight() > slack_.lane_window) full |= BitOfLink(lane);
  }
  if (std::exchange(full_, full) != full) {
    in_round_ |= full;
    interrupted_ |= full;
    for (Entry& entry : entries_) UpdatePause(entry);
  }
  if (passing_ || !(pass_wanted_ || (in_round_ & ~full) != 0)) return;
  passing_ = true;
  pass_wanted_ = false;
  interrupted_ = full;
  ++passes_;
  loop_.AfterReading([this] {
    EndPass();
    UpdateReading();
  });
}

void Forwarder::UpdatePause(Entry& entry) {
  const bool paused = ((entry.known & full_) | entry.held) != 0;
  if (entry.connection == nullptr || std::exchange(entry.paused, paused) == paused) return;
  entry.connection->Hold(paused);
  if (paused || entry.owed_pass == 0) return;
  entry.owed_pass = passes_ + 1;
  pass_wanted_ = true;
}

void Forwarder::AskToRead() {
  read_wanted_ = pass_wanted_ = true;
  for (Entry& entry : entries_) {
    if (entry.connection != nullptr) entry.owed_pass = passes_ + 1;
  }
}

void Forwarder::EndPass() {
  passing_ = false;
  const uint64_t ended = in_round_ & ~interrupted_;
  if (ended == 0 && !read_wanted_) return;
  in_round_ &= ~ended;
  bool all_read = true;
  for (Entry& entry : entries_) {
    if (!entry.paused && entry.owed_pass <= passes_) entry.owed_pass = 0;
    all_read = all_read && entry.owed_pass == 0;
    entry.held &= ~ended;
    UpdatePause(entry);
  }
  if (all_read && std::exchange(read_wanted_, false)) Add(main(), Kind::kRead, {});
}

// ---- From the main loop and the lanes.

void Forwarder::Receive(env::Lane lane, MainBatch& answers) {
  if (lane == env::kMainLoop) {
    context_->stats.budget_used = OwnBytes() + answers.elsewhere;
    elsewhere_ = answers.elsewhere;
  }
  Link& link = links_[lane];
  link.taken = answers.taken;
  for (const MainEvent& event : answers.batch.events) {
    Apply(link, event, {answers.batch.texts, event.texts});
  }
  Report();
}

void Forwarder::Apply(Link& link, const MainEvent& event, Texts::Reader texts) {
  if (event.kind == MainEvent::Kind::kRead) return AskToRead();
  if (event.kind == MainEvent::Kind::kShutdown) {
    return server_->Shutdown(env::Duration(event.number),
                             [this] { Add(main(), Kind::kShutDown, {}); });
  }
  if (event.kind == MainEvent::Kind::kEndAllStalled)
    return context_->end_stalled(env::Duration(event.number));
  link.received += event.charged;
  newly_received_ += event.charged;
  const ConnectionId id = event.call.connection;
  Entry& entry = entries_[id.number];
  if (entry.connection == nullptr) return;
  if (entry.serial != id.serial && !MUTATION("loop-answer-to-reused-number")) return;
  if (event.kind == MainEvent::Kind::kClose) return entry.connection->Close();
  link.received_by[id.number] += event.charged;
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
      return session.Reply(call, texts.Take());
    case kSend:
      if (texts.next_is_long()) {
        session.Send(call, texts.Take());
      } else {
        const std::string_view message = texts.View();
        session.SendJoined(call, {&message, 1}, message.size());
      }
      return;
    case kBegin:
      return session.Begin(call, event.number, event.wrote);
    case kPiece:
      session.SendPiece(call, texts.Take());
      return;
    case kFinish:
      return session.Finish(call, status());
    case kAbort:
      return session.Abort(call, status());
    case kEndStalled:
      return session.EndStalled(call, env::Duration(event.number));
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
    case kEndAllStalled:
    case kClose:
    case kRead:
    case kShutdown:
      return;
  }
}

}  // namespace cairn::http

#include "src/net/http/loops/remote_session.h"

#include <algorithm>
#include <iterator>
#include <utility>

#include "src/base/check.h"
#include "src/net/http/frames/frames.h"
#include "src/net/http/grpc.h"

namespace cairn::http {

std::unique_ptr<RemoteCall> RemoteCalls::New() {
  if (free_.empty()) return std::make_unique<RemoteCall>();
  std::unique_ptr<RemoteCall> call = std::move(free_.back());
  free_.pop_back();
  return call;
}

void RemoteCalls::DestroyHandlers() {
  // NOLINTNEXTLINE(modernize-loop-convert): a handler may end further calls.
  for (size_t i = 0; i < ended_.size(); ++i) {
    RemoteCall& call = *ended_[i];
    if (const std::unique_ptr<StreamHandler> handler = std::move(call.handler)) {
      if (call.is.cancel_due) handler->OnCancelled();
    }
    call.maker.reset();
  }
}

void RemoteCalls::Recycle() {
  constexpr size_t kKeptCalls = 1024;
  DestroyHandlers();
  for (std::unique_ptr<RemoteCall>& call : ended_) {
    if (!call->body.empty()) {
      server_.stats.budget_used -= call->body.size();
      std::string().swap(call->body);
    }
    if (free_.size() == kKeptCalls || call->site.size() > 64) continue;
    call->metadata.clear();
    call->awaited_room = call->unsent = 0;
    call->is = {};
    free_.push_back(std::move(call));
  }
  ended_.clear();
}

MethodStats& RemoteCalls::StatsOf(const Method& method) {
  if (method.number >= stats_.size()) stats_.resize(method.number + 1);
  MethodStats& stats = stats_[method.number];
  if (stats.path.empty()) {
    stats.path = method.stats.path;
    stats.stream = method.stats.stream;
  }
  return stats;
}

std::vector<MethodStats> RemoteCalls::method_stats() const {
  std::vector<MethodStats> called;
  std::ranges::copy_if(stats_, std::back_inserter(called),
                       [](const MethodStats& stats) { return !stats.path.empty(); });
  return called;
}

void RemoteCalls::ShareBudget() {
  constexpr size_t kUnit = 64 << 10;
  if (shared_ == nullptr) return;
  const size_t own = (server_.stats.budget_used - reported_) / kUnit * kUnit;
  if (own != published_) shared_->unreported += own - std::exchange(published_, own);
  server_.unseen_bytes = shared_->unreported - own;
}

RemoteSession::RemoteSession(ServerContext& server, RemoteCalls& pool, Outbox& outbox,
                             ConnectionId id, Texts::Reader opened)
    : Session(server.env.executor, &server.room),
      server_(server),
      pool_(pool),
      outbox_(outbox),
      id_(id),
      peer_(opened.View()),
      common_name_(opened.View()) {}

// ---- From the connection's loop.

void RemoteSession::OnEvent(const LoopEvent& event, Texts::Reader texts) {
  using enum LoopEvent::Kind;
  const CallRef ref = Ref(event.call.index, event.call.stream);
  if (event.kind == kUnary) return OnUnary(ref, event, texts);
  if (event.kind == kLarge) return OnLarge(ref, event, texts);
  if (event.kind == kStream) return OnStream(ref, event, texts);
  if (event.kind == kHttp) return OnHttp(ref, event, texts);
  RemoteCall* const call = Find(ref);
  if (call == nullptr) return;
  if (event.kind == kSent) {
    call->window = event.window;
    return OnSent(*call, event.bytes);
  }
  if (event.kind == kBody) return OnBody(ref, *call, texts.View(), event.whole);
  if (event.kind == kEnded) return OnEnded(ref.index(), event.code);
  if (event.kind == kMessage) {
    CountMessage(*call);
    return call->handler->OnMessage(texts.View());
  }
  DCHECK(event.kind == kHalfClose);
  call->is.half_closed = true;
  call->handler->OnHalfClose();
}

void RemoteSession::Cancel(uint32_t index) {
  if (calls_[index] != nullptr) OnEnded(index, StatusCode::kCancelled);
}

RemoteCall& RemoteSession::Open(CallRef ref, const LoopEvent& event, std::string_view site) {
  const uint32_t index = ref.index();
  // The end of an HTTP request may be told after the start of the next.
  if (index < calls_.size()) Cancel(index);
  if (index >= calls_.size()) calls_.resize(index + 1);
  RemoteCall& call = *(calls_[index] = pool_.New());
  ++open_;
  call.stream = ref.stream();
  call.method = event.method;
  call.started = event.started;
  call.deadline = event.deadline;
  call.site = site;
  call.window = h2::kDefaultWindow;
  if (call.method == nullptr) return call;
  call.stats = &pool_.StatsOf(*call.method);
  ++call.stats->started;
  return call;
}

void RemoteSession::ReadMetadata(Texts::Reader& texts, std::vector<std::string>* values) const {
  values->resize(server_.options.metadata.size());
  for (std::string& value : *values) value = texts.View();
}

CallInfo RemoteSession::InfoOf(const RemoteCall& call,
                               std::span<const std::string> metadata) const {
  return {.path = call.method->stats.path,
          .peer = peer_,
          .common_name = common_name_,
          .deadline = call.deadline,
          .metadata = metadata,
          .site = call.site};
}

void RemoteSession::CountMessage(const RemoteCall& call) {
  ++call.stats->messages_received;
  ++server_.stats.requests;
}

void RemoteSession::OnLarge(CallRef ref, const LoopEvent& event, Texts::Reader texts) {
  RemoteCall& call = Open(ref, event, texts.View());
  call.awaited_room = event.bytes;
  Admission& admission = server_.admission;
  Status room = OkStatus();
  if (!admission.anyone_waits()) {
    room = admission.MayEnter(call.site, event.bytes);
    if (room.ok() && LetIn(ref)) return;
  }
  if (!admission.MayWait()) {
    server_.options.memory.CountRefusal();
    return RefuseWaiting(ref, room);
  }
  admission.Wait(ref, event.bytes);
}

void RemoteSession::OnUnary(CallRef ref, const LoopEvent& event, Texts::Reader texts) {
  const std::string_view site = texts.View();
  RemoteCall* call = Find(ref);
  if (call == nullptr) {
    call = &Open(ref, event, site);
  } else {  // a large one
    call->deadline = event.deadline;
    call->awaited_room = 0;
    call->place.HandOver();
    if (pool_.has_lanes()) call->place.LimitTime();
  }
  ReadMetadata(texts, &server_.spare_metadata);
  CountMessage(*call);
  call->method->unary(InfoOf(*call, server_.spare_metadata), texts.View(), UnaryCall(ref));
}

void RemoteSession::OnStream(CallRef ref, const LoopEvent& event, Texts::Reader texts) {
  RemoteCall& call = Open(ref, event, texts.View());
  ReadMetadata(texts, &call.metadata);
  call.handler = call.method->stream(InfoOf(call, call.metadata), StreamCall(ref));
  CHECK(call.handler != nullptr || Cancelled(ref), "a streaming call without a handler");
}

void RemoteSession::OnHttp(CallRef ref, const LoopEvent& event, Texts::Reader texts) {
  RemoteCall& call = Open(ref, event, texts.View());
  call.is.upload = event.route->body == HttpRoute::Body::kUpload;
  ReadMetadata(texts, &server_.spare_metadata);
  HttpRequest request;
  request.method = texts.View();
  request.path = texts.View();
  request.query = texts.View();
  if (event.stays) {
    call.body = texts.Take();
    server_.stats.budget_used += call.body.size();
  }
  request.body = event.stays ? std::string_view(call.body) : texts.View();
  request.body_whole = event.whole;
  request.body_stays = event.stays;
  request.peer = peer_;
  request.common_name = common_name_;
  request.metadata = server_.spare_metadata;
  request.site = call.site;
  ++server_.stats.requests;
  event.route->handler(request, HttpCall(ref));
  HttpConsume(ref, 0);  // an upload that the handler has not refused may begin
}

void RemoteSession::OnBody(CallRef ref, RemoteCall& call, std::string_view piece, bool whole) {
  if (call.maker == nullptr) return HttpConsume(ref, piece.size());
  if (call.is.upload) return call.maker->OnUpload(piece, whole);
  call.body += piece;
  server_.stats.budget_used += piece.size();
  call.maker->OnBody(call.body, whole);
}

void RemoteSession::OnSent(RemoteCall& call, size_t bytes) {
  CHECK_LE(bytes, call.unsent);
  call.unsent -= bytes;
  if (call.unsent > 0 || !std::exchange(call.is.tell_drained, false)) return;
  if (call.handler != nullptr) {
    call.handler->OnDrained();
  } else if (call.maker != nullptr) {
    call.maker->OnDrained();
  }
}

void RemoteSession::TellDrained(CallRef ref) {
  RemoteCall* const call = Find(ref);
  if (call == nullptr) return;
  call->is.tell_drained = true;
  OnSent(*call, 0);
}

void RemoteSession::OnEnded(uint32_t index, StatusCode code) {
  StreamHandler* const handler = calls_[index]->handler.get();
  Close(index, code);
  if (handler != nullptr) handler->OnCancelled();
}

void RemoteSession::OnConnectionClosed() {
  for (uint32_t index = 0; index < calls_.size(); ++index) Cancel(index);
}

// ---- To the connection's loop.

bool RemoteSession::HasRoom(CallRef ref, size_t bytes) {
  RemoteCall* const call = Find(ref);
  if (call == nullptr) return true;
  const bool streaming = call->method != nullptr && call->method->stats.stream;
  const Room::Verdict verdict =
      AskToSend(NumberOf(ref), {call->unsent, call->window, streaming}, bytes);
  if (verdict == Room::Verdict::kAwaitClient) call->is.tell_drained = true;
  return verdict == Room::Verdict::kGo;
}

void RemoteSession::EndStalled(CallRef ref, env::Duration time) {
  Add(ref, Kind::kEndStalled).number = static_cast<uint64_t>(time.count());
}

MainEvent& RemoteSession::Add(CallRef ref, Kind kind, size_t charge) {
  if (outbox_.batch.events.empty()) server_.request_flush();
  charged_ += charge;
  outbox_.charged += charge;
  server_.stats.budget_used += charge;
  server_.stats.unsent_bytes += charge;
  MainEvent& event = outbox_.batch.Add(kind, {id_, ref.index(), ref.stream()});
  event.charged = charge;
  return event;
}

MainEvent& RemoteSession::Queue(CallRef ref, RemoteCall& call, Kind kind, size_t bytes) {
  call.unsent += bytes;
  return Add(ref, kind, bytes);
}

void RemoteSession::End(CallRef ref, Kind kind, const Status& status) {
  if (Cancelled(ref)) return;
  Add(ref, kind).number = static_cast<uint64_t>(status.code());
  outbox_.batch.texts.Add(std::string_view(status.message()).substr(0, kMaxGrpcMessageBytes + 4));
  EndWithLast(ref, status.code());
}

void RemoteSession::EndWithLast(CallRef ref, StatusCode code) {
  outbox_.batch.events.back().last = true;
  Close(ref.index(), code);
}

void RemoteSession::Close(uint32_t index, StatusCode code) {
  constexpr size_t kKeptSlots = 256;
  RemoteCall& call = *calls_[index];
  if (call.method != nullptr) {
    call.stats->CountHandled(code, server_.env.executor.Now() - call.started);
  }
  call.place.Leave();
  Forget(NumberOf(Ref(index, call.stream)));
  pool_.Retire(std::move(calls_[index]));
  if (--open_ == 0 && calls_.size() > kKeptSlots) calls_ = decltype(calls_)();
}

void RemoteSession::Reply(CallRef ref, std::string message) {
  RemoteCall* const call = Find(ref);
  if (call == nullptr) return;
  const size_t size = kGrpcPrefixBytes + message.size();
  Add(ref, Kind::kReply, size);
  outbox_.batch.texts.Move(std::move(message));
  ++call->stats->messages_sent;
  EndWithLast(ref);
}

size_t RemoteSession::Send(CallRef ref, std::string message) {
  RemoteCall* const call = Find(ref);
  if (call == nullptr) return 0;
  const size_t size = kGrpcPrefixBytes + message.size();
  Queue(ref, *call, Kind::kSend, size);
  outbox_.batch.texts.Move(std::move(message));
  ++call->stats->messages_sent;
  call->is.tell_drained = true;
  return call->unsent;
}

void RemoteSession::SendJoined(CallRef ref, std::span<const std::string_view> pieces, size_t size) {
  RemoteCall* const call = Find(ref);
  if (call == nullptr) return;
  Queue(ref, *call, Kind::kSend, kGrpcPrefixBytes + size);
  outbox_.batch.texts.Join(pieces, size);
  ++call->stats->messages_sent;
}

void RemoteSession::Fail(CallRef ref, const Status& status) {
  if (RemoteCall* const call = Find(ref)) call->is.cancel_due = true;
  Finish(ref, status);
}

size_t RemoteSession::UnsentBytes(CallRef ref) const {
  const RemoteCall* const call = Find(ref);
  return call == nullptr ? 0 : call->unsent;
}

void RemoteSession::LeaveAdmission(CallRef ref) {
  if (RemoteCall* const call = Find(ref)) call->place.Leave();
}

void RemoteSession::Attach(CallRef ref, std::unique_ptr<AnswerMaker> maker) {
  if (RemoteCall* const call = Find(ref)) call->maker = std::move(maker);
}

void RemoteSession::Begin(CallRef ref, uint64_t size, bool wrote) {
  RemoteCall* const call = Find(ref);
  if (call == nullptr) return;
  CHECK(!call->is.begun);
  CHECK_LE(size, kMaxMessageBytes);
  MainEvent& event = Queue(ref, *call, Kind::kBegin, kGrpcPrefixBytes);
  event.number = size;
  event.wrote = wrote;
  call->is.begun = call->is.tell_drained = true;
  call->left = size;
  call->place.Leave();  // a slow reader must not keep others waiting
  if (size > 0) return;
  ++call->stats->messages_sent;
  EndWithLast(ref);
}

size_t RemoteSession::SendPiece(CallRef ref, std::string piece) {
  RemoteCall* const call = Find(ref);
  if (call == nullptr) return 0;
  CHECK(call->is.begun, "Begin comes first");
  CHECK_LE(piece.size(), call->left);
  if (piece.empty()) return call->unsent;
  call->left -= piece.size();
  Queue(ref, *call, Kind::kPiece, piece.size());
  outbox_.batch.texts.Move(std::move(piece));
  call->is.tell_drained = true;
  if (call->left == 0) {
    ++call->stats->messages_sent;
    EndWithLast(ref);
  }
  return call->unsent;
}

void RemoteSession::HttpReply(CallRef ref, int status, std::string_view type, std::string body) {
  const RemoteCall* const call = Find(ref);
  if (call == nullptr || call->is.begun) return;
  Add(ref, Kind::kHttpReply, body.size()).number = static_cast<uint64_t>(status);
  outbox_.batch.texts.Add(type);
  outbox_.batch.texts.Move(std::move(body));
  EndWithLast(ref);
}

void RemoteSession::HttpBegin(CallRef ref, int status, std::string_view type) {
  RemoteCall* const call = Find(ref);
  if (call == nullptr || std::exchange(call->is.begun, true)) return;
  Add(ref, Kind::kHttpBegin).number = static_cast<uint64_t>(status);
  outbox_.batch.texts.Add(type);
}

size_t RemoteSession::HttpSend(CallRef ref, std::string piece) {
  RemoteCall* const call = Find(ref);
  if (call == nullptr || !call->is.begun) return 0;
  if (piece.empty()) return call->unsent;
  Queue(ref, *call, Kind::kHttpSend, piece.size());
  outbox_.batch.texts.Move(std::move(piece));
  call->is.tell_drained = true;
  return call->unsent;
}

void RemoteSession::HttpEnd(CallRef ref) {
  const RemoteCall* const call = Find(ref);
  if (call == nullptr || !call->is.begun) return;
  Add(ref, Kind::kHttpEnd);
  EndWithLast(ref);
}

void RemoteSession::HttpBreak(CallRef ref) {
  if (Cancelled(ref)) return;
  Add(ref, Kind::kHttpBreak);
  EndWithLast(ref);
}

void RemoteSession::HttpConsume(CallRef ref, size_t bytes) {
  const RemoteCall* const call = Find(ref);
  if (call != nullptr && call->is.upload) Add(ref, Kind::kHttpConsume).number = bytes;
}

// ---- For sites.

bool RemoteSession::HandOver(CallRef ref) {
  RemoteCall* const call = Find(ref);
  if (call == nullptr || call->method == nullptr) return false;
  const std::optional<Suspended> suspended = Suspend(call->handler, call->maker);
  if (!suspended) return false;
  const auto& metadata = call->method->unary ? server_.no_metadata : call->metadata;
  Restart(*call->method, InfoOf(*call, metadata), ref, *suspended, call->is.half_closed,
          call->handler);
  return true;
}

// Server::DestroyRetired destroys its handler.
void RemoteSession::Evict(CallRef ref, const Status& why) {
  const RemoteCall* const call = Find(ref);
  if (call == nullptr) return;
  if (call->method == nullptr) return Session::Evict(ref, why);
  Finish(ref, why);
}

// ---- For Admission.

bool RemoteSession::AwaitsRoom(CallRef ref) const {
  const RemoteCall* const call = Find(ref);
  return call != nullptr && call->awaited_room > 0;
}

bool RemoteSession::LetIn(CallRef ref) {
  RemoteCall& call = *Find(ref);
  const size_t more = call.awaited_room - kStreamWindow;
  pool_.ShareBudget();
  if (!server_.Fits(report_.charged - report_.unsent + in_flight(), more)) return false;
  server_.admission.Enter(std::exchange(call.awaited_room, 0), &call.place);
  Add(ref, Kind::kLetIn, more);
  return true;
}

// The other loop ends the call, unless the whole request is on its way here by then.
void RemoteSession::RefuseWaiting(CallRef ref, const Status& why) {
  Find(ref)->awaited_room = 0;
  Add(ref, Kind::kRefuseWaiting).number = static_cast<uint64_t>(why.code());
  outbox_.batch.texts.Add(why.message());
}

}  // namespace cairn::http

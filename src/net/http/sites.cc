#include "src/net/http/sites.h"

#include <utility>

#include "src/net/http/loops/loop_server.h"
#include "src/net/http/session.h"

namespace cairn::http {

Sites::Sites(env::Executor& executor, Server& server, Fallback fallback)
    : executor_(executor),
      server_(server),
      loop_server_(dynamic_cast<LoopServer*>(&server)),
      fallback_(std::move(fallback)) {
  server.HandleHttp(
      "/", [this](const HttpRequest& request, HttpCall call) { ServeHttp(request, call); });
  server.SetGatekeeper([this](std::string_view name, size_t bytes) {
    Site* const site = Find(name);
    return site != nullptr && site->gatekeeper_ ? site->gatekeeper_(name, bytes) : OkStatus();
  });
}

Site* Sites::Find(std::string_view name) const {
  if (name.empty()) return unnamed_;
  const auto found = named_.find(absl::string_view(name.data(), name.size()));
  return found == named_.end() ? nullptr : found->second;
}

void Sites::ServeHttp(const HttpRequest& request, HttpCall call) {
  Site* const site = Find(request.site);
  if (site == nullptr) return fallback_.http(request, call);
  HttpRoute* const route = site->router_.FindHttp(request.path);
  if (route == nullptr) return call.Reply(404, "text/plain; charset=utf-8", "not found\n");
  site->Remember(call.ref(), env::kMainLoop);
  route->handler(request, call);
}

size_t Sites::NumberOf(const std::string& path, bool stream) {
  const auto [entry, is_new] = numbers_.emplace(path, numbers_.size());
  const size_t number = entry->second;
  if (!is_new) return number;
  if (stream) {
    server_.HandleStream(path, [this, number](const CallInfo& info, StreamCall call) {
      Site* const site = Assign(info.site, number, call.ref());
      if (site == nullptr) return fallback_.stream(info, call);
      if (Method* const method = site->MethodOf(number)) return method->stream(info, call);
      call.Finish(Router::WhyMissing(info.path));
      return std::unique_ptr<StreamHandler>();
    });
    return number;
  }
  server_.HandleUnary(
      path, [this, number](const CallInfo& info, std::string_view message, UnaryCall call) {
        Site* const site = Assign(info.site, number, call.ref());
        if (site == nullptr) return fallback_.unary(info, message, call);
        if (Method* const method = site->MethodOf(number))
          return method->unary(info, message, call);
        call.Fail(Router::WhyMissing(info.path));
      });
  return number;
}

Site* Sites::Assign(std::string_view name, size_t method, CallRef call) {
  Session& session = *call.session();
  const env::Lane lane = session.lane();
  const auto find = [&] {
    Site* const named = Find(name);
    return named != nullptr ? named->HandlerOf(method, lane) : nullptr;
  };
  Site* site = find();
  // The site has left while the call was on its way, or has handed it over.
  if (lane != env::kMainLoop && (site == nullptr || site->lane_ != lane)) [[unlikely]] {
    session.MarkForeign(call);
    env::StopLanes();
    site = find();
  }
  if (site != nullptr) site->Remember(call, lane);
  return site;
}

void Sites::NoteChanged(const std::string& name) {
  if (loop_server_ == nullptr) return;
  changed_.insert(name);
  steer_.Request();
}

void Sites::SteerChanged() {
  for (const std::string& name : std::exchange(changed_, {})) {
    const Site* site = Find(name);
    std::vector<env::Lane> lanes;
    std::vector<std::string_view> paths;
    if (site != nullptr) {
      if (site->lane_ != env::kMainLoop) lanes.push_back(site->lane_);
      for (const Site* twin : site->twins_) lanes.push_back(twin->lane_);
      if (!site->twins_.empty()) site = site->twins_.front();
      for (const Method* method : site->methods_) {
        if (method != nullptr) paths.emplace_back(method->stats.path);
      }
    }
    loop_server_->Steer(name, lanes, paths);
  }
}

// A group's executor drops its timers when the group closes. So it is only used where it must be.
Site::Site(Sites& sites, std::string name, env::Executor* executor)
    : sites_(sites),
      name_(std::move(name)),
      executor_(executor != nullptr && executor->lane() != env::kMainLoop ? *executor
                                                                          : sites.executor_) {}

void Site::SetServing(bool on) {
  if (on == serving()) return;
  env::EnterMain();
  if (on == serving()) return;  // another lane has taken the name meanwhile
  sites_.NoteChanged(name_);
  if (name_.empty()) {
    sites_.unnamed_ = on ? this : nullptr;
  } else if (on) {
    sites_.named_[name_] = this;
  } else {
    sites_.named_.erase(name_);
  }
}

void Site::HandleUnary(std::string path, UnaryHandler handler) {
  router_.AddUnary(
      path, [this, handle = std::move(handler)](const CallInfo& info, std::string_view message,
                                                UnaryCall call) mutable {
        if (observer_) observer_(info, message, call.ref());
        handle(info, message, call);
      });
  Number(path, /*stream=*/false);
}

void Site::HandleStream(std::string path, StreamFactory factory) {
  router_.AddStream(
      path, [this, open = std::move(factory)](const CallInfo& info, StreamCall call) mutable {
        if (observer_) observer_(info, {}, call.ref());
        return open(info, call);
      });
  Number(path, /*stream=*/true);
}

void Site::HandleHttp(std::string prefix, HttpHandler handler) {
  router_.AddHttp(std::move(prefix), {std::move(handler)});
}

void Site::Number(const std::string& path, bool stream) {
  env::EnterMain();
  if (serving()) sites_.NoteChanged(name_);
  const size_t number = sites_.NumberOf(path, stream);
  if (methods_.size() <= number) methods_.resize(number + 1);
  methods_[number] = router_.FindMethod(path);
}

Result<Method*> Site::MethodOf(std::string_view path) const {
  if (!closed_.ok()) return closed_;
  if (Method* const method = router_.FindMethod(path)) return method;
  return Router::WhyMissing(path);
}

Site* Site::HandlerOf(size_t method, env::Lane lane) {
  if (twins_.empty() || twins_.front()->MethodOf(method) == nullptr) return this;
  for (Site* const twin : twins_) {
    if (twin->lane_ == lane) return twin;
  }
  return MethodOf(method) != nullptr ? this : twins_.front();
}

Result<std::unique_ptr<LocalCall>> Site::StartLocal(const CallInfo& info, LocalReceiver* receiver) {
  DCHECK(lane_ == env::kMainLoop || lane_ == env::CurrentLane() || env::RunsAlone());
  const Result<Method*> method = MethodOf(info.path);
  if (!method.ok()) return method.status();
  if (lane_ == env::kMainLoop) return local_calls_.Start(**method, info, receiver);
  auto call = std::make_unique<LocalSession>(executor_, options(), **method, info, receiver);
  call->Start();
  return std::unique_ptr<LocalCall>(std::move(call));
}

Result<std::unique_ptr<LocalCall>> Site::Take(const CallInfo& info, FollowingReceiver* receiver) {
  CHECK(env::RunsAlone());
  const Result<Method*> method = MethodOf(info.path);
  if (!method.ok() && closed_.ok() && !twins_.empty()) return twins_.front()->Take(info, receiver);
  if (!method.ok()) return method.status();
  auto call = std::make_unique<LocalSession>(sites_.executor_, options(), **method, info, receiver,
                                             receiver);
  call->Start();
  Remember(call->self(), env::kMainLoop);
  return std::unique_ptr<LocalCall>(std::move(call));
}

void Site::Remember(CallRef call, env::Lane lane) {
  constexpr size_t kLeastCalls = 64;
  Calls& calls = lane == lane_ ? own_calls_ : foreign_calls_;
  if (calls.refs.size() >= calls.weed_at) [[unlikely]] {
    std::erase_if(calls.refs, [](CallRef each) {
      const Session* const session = each.session();
      return session == nullptr || !session->Holds(each);
    });
    calls.weed_at = 2 * calls.refs.size() + kLeastCalls;
  }
  calls.refs.push_back(call);
}

std::vector<CallRef> Site::TakeCalls() {
  CHECK(env::CurrentLane() == env::kMainLoop, "a handler may be in Enter on another lane");
  std::vector<CallRef> calls = std::exchange(own_calls_.refs, {});
  calls.insert(calls.end(), foreign_calls_.refs.begin(), foreign_calls_.refs.end());
  foreign_calls_ = {};
  return calls;
}

size_t Site::HandOver() {
  size_t open = 0;
  for (const CallRef call : TakeCalls()) {
    Session* const session = call.session();
    if (session == nullptr || session->HandOver(call)) continue;
    if (!session->Cancelled(call)) ++open;
    Remember(call, session->lane());
  }
  return open;
}

void Site::Close(const Status& why) {
  local_calls_.CatchUp();
  closed_ = why;
  SetServing(false);
  for (const CallRef call : TakeCalls()) {
    if (Session* const session = call.session()) session->Evict(call, why);
  }
  sites_.server_.DestroyRetired();
}

}  // namespace cairn::http

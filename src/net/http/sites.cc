#include "src/net/http/sites.h"

#include <functional>
#include <map>
#include <utility>

#include "src/env/guarded.h"
#include "src/env/loops.h"
#include "src/net/http/local_call.h"
#include "src/net/http/loops/loop_server.h"
#include "src/net/http/session.h"

namespace cairn::http {

struct Sites::Shared {
  struct Share {
    ServerStats server;
    std::vector<MethodStats> methods;
  };

  Sites& Of(CallRef call) const { return *all[call.session()->lane()]; }

  std::vector<Sites*> all;  // by lane; complete before the loops start
  env::Guarded<std::map<std::string, Entry, std::less<>>> entries;  // by path
  env::Guarded<std::map<env::Lane, Share>> shares;
};

Sites::Sites(env::Executor& executor, Server& server, Fallback fallback, Sites* main)
    : executor_(executor),
      server_(server),
      loop_server_(dynamic_cast<LoopServer*>(&server)),
      shared_(main != nullptr ? main->shared_ : std::make_shared<Shared>()),
      fallback_(std::move(fallback)),
      steer_(executor, [this] {
        for (const std::string& name : std::exchange(changed_, {}))
          loop_server_->Steer(lane_, name, Find(name) != nullptr);
      }) {
  CHECK(lane_ == shared_->all.size(), "make the Sites in the order of their lanes");
  shared_->all.push_back(this);
  if (main != nullptr) return;
  server.HandleHttp("/", std::bind_front(&Sites::ServeHttp, this));
  server.SetGatekeeper([this](std::string_view name, size_t bytes) {
    const bool elsewhere = fallback_.gatekeeper && Find(name) == nullptr;
    return elsewhere ? fallback_.gatekeeper(name, bytes) : MayEnter(name, bytes);
  });
}

Site* Sites::Find(std::string_view name) const {
  executor_.AssertCurrent();
  if (name.empty()) return unnamed_;
  const auto found = named_.find(absl::string_view(name.data(), name.size()));
  return found == named_.end() ? nullptr : found->second;
}

void Sites::ServeHttp(const HttpRequest& request, HttpCall call) {
  Site* const site = Find(request.site);
  site != nullptr ? site->ServeHttp(request, call) : fallback_.http(request, call);
}

Status Sites::MayEnter(std::string_view name, size_t bytes) const {
  Site* const site = Find(name);
  return site != nullptr && site->gatekeeper_ ? site->gatekeeper_(name, bytes) : OkStatus();
}

// ---- Methods

size_t Sites::NumberOf(const std::string& path, bool stream) {
  Entry entry{0, stream};
  {
    const auto entries = shared_->entries.Lock();
    entry.number = entries->size();
    const auto [known, is_new] = entries->emplace(path, entry);
    if (!is_new) return known->second.number;
  }
  Sites& main = *shared_->all.front();
  // During the start this must not wait for a turn, or the first clients could come before it.
  if (main.executor_.IsCurrent()) {
    main.AddEntry(path, entry);
  } else {
    main.executor_.Post([&main, path, entry] { main.AddEntry(path, entry); });
  }
  return entry.number;
}

std::optional<Sites::Entry> Sites::FindEntry(std::string_view path) const {
  const auto entries = shared_->entries.Lock();
  const auto found = entries->find(path);
  return found != entries->end() ? std::optional(found->second) : std::nullopt;
}

bool Sites::IsStream(std::string_view path) const {
  const std::optional<Entry> entry = FindEntry(path);
  return entry && entry->stream;
}

void Sites::AddEntry(const std::string& path, Entry entry) {
  const Shared* const shared = shared_.get();
  const size_t number = entry.number;
  const auto open = [shared, number](const CallInfo& info, StreamCall call) {
    Sites& here = shared->Of(call.ref());
    Site* const site = here.Assign(info.site, call.ref());
    if (site == nullptr) return here.fallback_.stream(info, call);
    if (Method* const method = site->MethodOf(number)) return method->stream(info, call);
    call.Finish(Router::WhyMissing(info.path));
    return std::unique_ptr<StreamHandler>();
  };
  const auto handle = [shared, number](const CallInfo& info, std::string_view message,
                                       UnaryCall call) {
    Sites& here = shared->Of(call.ref());
    Site* const site = here.Assign(info.site, call.ref());
    if (site == nullptr) return here.fallback_.unary(info, message, call);
    if (Method* const method = site->MethodOf(number)) return method->unary(info, message, call);
    call.Fail(Router::WhyMissing(info.path));
  };
  if (lane_ != env::kMainLoop)
    return entry.stream ? entries_.AddStream(path, open) : entries_.AddUnary(path, handle);
  entry.stream ? server_.HandleStream(path, open) : server_.HandleUnary(path, handle);
  if (loop_server_ != nullptr) loop_server_->AllowOnLanes(path);
}

Site* Sites::Assign(std::string_view name, CallRef call) {
  Site* const site = Find(name);
  if (site != nullptr) site->Remember(call);
  return site;
}

Result<std::unique_ptr<LocalCall>> Sites::StartLocal(const CallInfo& info,
                                                     LocalReceiver* receiver) {
  executor_.AssertCurrent();
  if (lane_ == env::kMainLoop) return server_.StartLocal(info, receiver);
  if (entries_.FindMethod(info.path) == nullptr) {
    const std::optional<Entry> entry = FindEntry(info.path);
    if (!entry) return Router::WhyMissing(info.path);
    AddEntry(std::string(info.path), *entry);
  }
  return std::unique_ptr<LocalCall>(
      LocalSession::Start(executor_, options(), *entries_.FindMethod(info.path), info, receiver));
}

void Sites::NoteChanged(const std::string& name) {
  if (loop_server_ == nullptr || lane_ == env::kMainLoop) return;
  changed_.insert(name);
  steer_.Request();
}

Server& Sites::server() const {
  CHECK(lane_ == env::kMainLoop, "the server's own handlers run on the main loop");
  return server_;
}

void Sites::HandleUnary(std::string path, UnaryHandler handler) {
  server().HandleUnary(std::move(path), std::move(handler));
}

void Sites::HandleStream(std::string path, StreamFactory factory) {
  server().HandleStream(std::move(path), std::move(factory));
}

void Sites::HandleHttp(std::string prefix, HttpHandler handler) {
  server().HandleHttp(std::move(prefix), std::move(handler));
}

// ---- Statistics

void Sites::PublishStats() const {
  executor_.AssertCurrent();
  Shared::Share own;
  if (lane_ == env::kMainLoop) {
    own = {server_.stats(), server_.method_stats()};
  } else {
    own.methods = entries_.method_stats();
    if (loop_server_ != nullptr) {
      own.server.requests = loop_server_->RequestsOn(lane_);
      AddMethodStats(loop_server_->MethodStatsOn(lane_), &own.methods);
    }
  }
  (*shared_->shares.Lock())[lane_] = std::move(own);
}

ServerStats Sites::stats() const {
  PublishStats();
  const auto shares = shared_->shares.Lock();
  ServerStats all = (*shares)[env::kMainLoop].server;
  for (const auto& [lane, share] : *shares) {
    if (lane != env::kMainLoop) all.requests += share.server.requests;
  }
  return all;
}

std::vector<MethodStats> Sites::method_stats() const {
  PublishStats();
  std::vector<MethodStats> all;
  const auto shares = shared_->shares.Lock();
  for (const auto& [lane, share] : *shares) AddMethodStats(share.methods, &all);
  return all;
}

void Sites::RefreshStats(env::Time deadline, env::Task done) {
  if (shared_->all.size() == 1) return done();
  const auto end = [open = std::make_shared<env::Task>(std::move(done))] {
    if (*open) std::exchange(*open, nullptr)();
  };
  executor_.Schedule(deadline, end);
  const auto missing = std::make_shared<size_t>(shared_->all.size());
  for (const Sites* const there : shared_->all) {
    const auto publish = [there] {
      there->PublishStats();
      return env::Nothing();
    };
    env::Ask<env::Nothing>(executor_, there->executor_, publish, [end, missing](env::Nothing) {
      if (--*missing == 0) end();
    });
  }
}

// ---- Site

void Site::SetServing(bool on) {
  if (on == serving()) return;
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
        gate_.unary ? gate_.unary(info, message, call, handle) : handle(info, message, call);
      });
  Number(path, /*stream=*/false);
}

void Site::HandleStream(std::string path, StreamFactory factory) {
  router_.AddStream(
      path, [this, open = std::move(factory)](const CallInfo& info, StreamCall call) mutable {
        if (observer_) observer_(info, {}, call.ref());
        return gate_.stream ? gate_.stream(info, call, open) : open(info, call);
      });
  Number(path, /*stream=*/true);
}

void Site::HandleHttp(std::string prefix, HttpHandler handler) {
  router_.AddHttp(std::move(prefix), {std::move(handler)});
}

void Site::Number(const std::string& path, bool stream) {
  const size_t number = sites_.NumberOf(path, stream);
  if (methods_.size() <= number) methods_.resize(number + 1);
  methods_[number] = router_.FindMethod(path);
}

Result<Method*> Site::MethodOf(std::string_view path) const {
  sites_.executor_.AssertCurrent();
  if (!closed_.ok()) return closed_;
  if (Method* const method = router_.FindMethod(path)) return method;
  return Router::WhyMissing(path);
}

Result<std::unique_ptr<LocalCall>> Site::StartLocal(const CallInfo& info, LocalReceiver* receiver) {
  const Result<Method*> method = MethodOf(info.path);
  if (!method.ok()) return method.status();
  return std::unique_ptr<LocalCall>(
      LocalSession::Start(sites_.executor_, options(), **method, info, receiver));
}

Result<std::unique_ptr<LocalCall>> Site::Take(const CallInfo& info, FollowingReceiver* receiver) {
  const Result<Method*> method = MethodOf(info.path);
  if (!method.ok()) return method.status();
  auto call = LocalSession::Start(sites_.executor_, options(), **method, info, receiver, receiver);
  Remember(call->self());
  return std::unique_ptr<LocalCall>(std::move(call));
}

void Site::ServeHttp(const HttpRequest& request, HttpCall call) {
  HttpRoute* const route = router_.FindHttp(request.path);
  if (route == nullptr) return call.Reply(404, "text/plain; charset=utf-8", "not found\n");
  Remember(call.ref());
  route->handler(request, call);
}

void Site::Remember(CallRef call) {
  constexpr size_t kLeastCalls = 64;
  if (calls_.size() >= weed_at_) [[unlikely]] {
    std::erase_if(calls_, [](CallRef each) {
      const Session* const session = each.session();
      return session == nullptr || !session->Holds(each);
    });
    weed_at_ = 2 * calls_.size() + kLeastCalls;
  }
  calls_.push_back(call);
}

size_t Site::HandOver() {
  size_t open = 0;
  for (const CallRef call : std::exchange(calls_, {})) {
    Session* const session = call.session();
    if (session == nullptr || session->HandOver(call)) continue;
    if (!session->Cancelled(call)) ++open;
    Remember(call);
  }
  return open;
}

void Site::Close(const Status& why) {
  closed_ = why;
  SetServing(false);
  for (const CallRef call : std::exchange(calls_, {})) {
    if (Session* const session = call.session()) session->Evict(call, why);
  }
  if (sites_.loop_server_ != nullptr) {
    sites_.loop_server_->DestroyRetiredOn(sites_.lane_);
  } else if (sites_.lane_ == env::kMainLoop) {
    sites_.server_.DestroyRetired();
  }
}

}  // namespace cairn::http

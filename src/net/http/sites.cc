#include "src/net/http/sites.h"

#include <utility>

#include "src/net/http/local_call.h"
#include "src/net/http/session.h"

namespace cairn::http {

Sites::Sites(env::Executor& executor, Server& server, Fallback fallback)
    : executor_(executor), server_(server), fallback_(std::move(fallback)) {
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
  site->Remember(call.ref());
  route->handler(request, call);
}

size_t Sites::NumberOf(const std::string& path, bool stream) {
  const auto [entry, is_new] = numbers_.emplace(path, numbers_.size());
  const size_t number = entry->second;
  if (!is_new) return number;
  if (stream) {
    server_.HandleStream(path, [this, number](const CallInfo& info, StreamCall call) {
      Site* const site = Find(info.site);
      if (site == nullptr) return fallback_.stream(info, call);
      site->Remember(call.ref());
      if (Method* const method = site->MethodOf(number)) return method->stream(info, call);
      call.Finish(Router::WhyMissing(info.path));
      return std::unique_ptr<StreamHandler>();
    });
    return number;
  }
  server_.HandleUnary(
      path, [this, number](const CallInfo& info, std::string_view message, UnaryCall call) {
        Site* const site = Find(info.site);
        if (site == nullptr) return fallback_.unary(info, message, call);
        site->Remember(call.ref());
        if (Method* const method = site->MethodOf(number))
          return method->unary(info, message, call);
        call.Fail(Router::WhyMissing(info.path));
      });
  return number;
}

void Site::SetServing(bool on) {
  if (on == serving()) return;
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
  const size_t number = sites_.NumberOf(path, stream);
  if (methods_.size() <= number) methods_.resize(number + 1);
  methods_[number] = router_.FindMethod(path);
}

Result<Method*> Site::MethodOf(std::string_view path) const {
  if (!closed_.ok()) return closed_;
  if (Method* const method = router_.FindMethod(path)) return method;
  return Router::WhyMissing(path);
}

Result<std::unique_ptr<LocalCall>> Site::StartLocal(const CallInfo& info, LocalReceiver* receiver) {
  const Result<Method*> method = MethodOf(info.path);
  if (!method.ok()) return method.status();
  return std::unique_ptr<LocalCall>(
      std::make_unique<LocalSession>(sites_.executor_, options(), **method, info, receiver));
}

Result<std::unique_ptr<LocalCall>> Site::Take(const CallInfo& info, FollowingReceiver* receiver) {
  const Result<Method*> method = MethodOf(info.path);
  if (!method.ok()) return method.status();
  auto call = std::make_unique<LocalSession>(sites_.executor_, options(), **method, info, receiver,
                                             receiver);
  Remember(call->self());
  return std::unique_ptr<LocalCall>(std::move(call));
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
  sites_.server_.DestroyRetired();
}

}  // namespace cairn::http

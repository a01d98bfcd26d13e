#include "src/net/http/router.h"

#include <algorithm>
#include <utility>

#include "src/base/check.h"

namespace cairn::http {

std::optional<Suspended> Suspend(std::unique_ptr<StreamHandler>& handler,
                                 std::unique_ptr<AnswerMaker>& maker) {
  if (handler == nullptr && maker == nullptr) return std::nullopt;
  std::optional<Suspended> suspended = handler != nullptr ? handler->Suspend() : maker->Suspend();
  if (suspended) {
    handler.reset();
    maker.reset();
  }
  return suspended;
}

void Restart(Method& method, CallInfo info, CallRef call, const Suspended& suspended,
             bool half_closed, std::unique_ptr<StreamHandler>& handler) {
  info.resumed = suspended.state;
  if (method.unary) return method.unary(info, suspended.messages.at(0), UnaryCall(call));
  const StreamCall stream(call);
  handler = method.stream(info, stream);
  for (const std::string& message : suspended.messages) {
    if (!stream.cancelled()) handler->OnMessage(message);
  }
  if (half_closed && !stream.cancelled()) handler->OnHalfClose();
}

void AddMethodStats(std::span<const MethodStats> more, std::vector<MethodStats>* sum) {
  for (const MethodStats& method : more) {
    const auto to = std::ranges::lower_bound(*sum, method.path, {}, &MethodStats::path);
    if (to == sum->end() || to->path != method.path) {
      sum->insert(to, method);
      continue;
    }
    to->started += method.started;
    to->messages_received += method.messages_received;
    to->messages_sent += method.messages_sent;
    for (size_t code = 0; code < std::size(method.handled); ++code)
      to->handled[code] += method.handled[code];
    to->handling.Add(method.handling);
  }
}

Method& Router::Add(const std::string& path) {
  auto method = std::make_unique<Method>();
  method->stats.path = path;
  method->number = methods_.size();
  const auto [it, added] = methods_.emplace(path, std::move(method));
  CHECK(added, "two handlers for one gRPC method");
  return *it->second;
}

void Router::AddUnary(const std::string& path, UnaryHandler handler) {
  Add(path).unary = std::move(handler);
}

void Router::AddStream(const std::string& path, StreamFactory factory) {
  Method& method = Add(path);
  method.stream = std::move(factory);
  method.stats.stream = true;
}

void Router::AddHttp(std::string prefix, HttpRoute route) {
  const bool added = http_.emplace(std::move(prefix), std::move(route)).second;
  CHECK(added, "two handlers for one HTTP path");
}

HttpRoute* Router::FindHttp(std::string_view path) {
  if (const auto it = http_.find(path); it != http_.end()) return &it->second;
  for (size_t end = path.rfind('/'); end != std::string_view::npos;
       end = path.rfind('/', end - 1)) {
    const auto it = http_.find(path.substr(0, end + 1));
    if (it != http_.end() && it->second.body != HttpRoute::Body::kUpload) return &it->second;
    if (end == 0) break;
  }
  return nullptr;
}

Status Router::WhyMissing(std::string_view path) {
  // The wording of grpc-go, which clients use to detect an old server.
  const size_t slash = path.rfind('/');
  if (slash == std::string_view::npos || slash == 0) {
    return {StatusCode::kUnimplemented, "malformed method name: " + std::string(path)};
  }
  return {StatusCode::kUnimplemented, "unknown method " + std::string(path.substr(slash + 1)) +
                                          " for service " + std::string(path.substr(1, slash - 1))};
}

std::vector<MethodStats> Router::method_stats() const {
  std::vector<MethodStats> all;
  all.reserve(methods_.size());
  for (const auto& [path, method] : methods_) all.push_back(method->stats);
  std::sort(all.begin(), all.end(),
            [](const MethodStats& a, const MethodStats& b) { return a.path < b.path; });
  return all;
}

}  // namespace cairn::http

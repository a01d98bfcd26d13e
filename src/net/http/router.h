// Router: finds the method or handler for a path, and keeps each method's counters.
#pragma once

#include <absl/container/flat_hash_map.h>
#include <absl/strings/string_view.h>

#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/net/http/server.h"

namespace cairn::http {

// One gRPC method: exactly one of the two handlers is set.
struct Method {
  UnaryHandler unary;
  StreamFactory stream;
  MethodStats stats;
  size_t number = 0;  // from 0, in the order of registration
};

// Asks whichever of the two a call has to give the call up, and destroys it if it does.
std::optional<Suspended> Suspend(std::unique_ptr<StreamHandler>& handler,
                                 std::unique_ptr<AnswerMaker>& maker);
// Gives a suspended call to `method` again. A stream gets a new `handler`.
void Restart(Method& method, CallInfo info, CallRef call, const Suspended& suspended,
             bool half_closed, std::unique_ptr<StreamHandler>& handler);

struct HttpRoute {
  // How the handler gets a request's body.
  enum class Body : uint8_t {
    kWhole,
    kGrowing,  // AnswerMaker::OnBody
    kUpload,   // AnswerMaker::OnUpload
  };

  HttpHandler handler;
  Body body = Body::kWhole;
};

class Router {
 public:
  void AddUnary(const std::string& path, UnaryHandler handler);
  void AddStream(const std::string& path, StreamFactory factory);
  void AddHttp(std::string prefix, HttpRoute route);

  // Returns null if there is none. Results live as long as the router.
  Method* FindMethod(std::string_view path) const {
    const auto it = methods_.find(absl::string_view(path.data(), path.size()));
    return it == methods_.end() ? nullptr : it->second.get();
  }
  HttpRoute* FindHttp(std::string_view path);
  // The error for a method that FindMethod does not find.
  static Status WhyMissing(std::string_view path);

  // Sorted by path.
  std::vector<MethodStats> method_stats() const;

 private:
  Method& Add(const std::string& path);
  absl::flat_hash_map<std::string, std::unique_ptr<Method>> methods_;
  std::map<std::string, HttpRoute, std::less<>> http_;
};

}  // namespace cairn::http

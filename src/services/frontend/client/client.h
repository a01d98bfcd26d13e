// Client: calls one endpoint of Cairn or etcd. EndpointList asks several.
//
// It connects when a call needs it, also after a lost connection. If the options name a user, it
// logs in first. A request whose token is refused had no effect, so it is repeated once after a new
// login. Nothing else is repeated.
//
// Everything runs on the executor. No callback runs inside the call that takes it. Callbacks may
// make further calls, but must not destroy the client.
#pragma once

#include <absl/functional/any_invocable.h>

#include <list>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/services/frontend/client/dialer.h"
#include "src/services/frontend/client/http_fetch.h"

namespace cairn::client {

class Client {
 public:
  using OnReply = absl::AnyInvocable<void(Result<std::string> message)>;
  using OnMessage = absl::AnyInvocable<void(std::string_view message)>;
  using OnDone = absl::AnyInvocable<void(const Status& status)>;

  // `dialer` outlives the client.
  Client(Dialer& dialer, membership::Url endpoint);
  Client(const Client&) = delete;
  Client& operator=(const Client&) = delete;
  // Cancels all calls. Their callbacks do not run.
  ~Client();

  const membership::Url& endpoint() const { return endpoint_; }

  // `path` is like "/etcdserverpb.KV/Range", and messages are encoded. DeadlineExceeded: there was
  // no answer within the timeouts of the options.
  void Call(std::string path, std::string request, OnReply done);
  // A streaming call with one request. It may take any time, but while it is silent the server must
  // answer other calls; otherwise it ends with DeadlineExceeded. With kOpen the server is not told
  // that no other request follows, as a watch needs it.
  enum class Requests : uint8_t { kClosed, kOpen };
  void Stream(std::string path, std::string request, Requests requests, OnMessage on_message,
              OnDone done);
  // Gets a route such as "/health", with the token in the header Authorization. An answer with any
  // HTTP status counts as success.
  void Get(std::string path, HttpFetch::Done done);

 private:
  struct Request;
  class Channel;

  // Runs `next` once the token is known, or with the reason why the login failed.
  void LogIn(OnDone next);
  void OnLoggedIn(const Result<std::string>& answer);
  void Forget(const std::string& refused_token);
  void Send(const std::shared_ptr<Request>& request);
  void SendGet(std::string path, bool may_repeat, HttpFetch::Done done);
  Channel& ChannelWith(const std::string& token);

  Dialer& dialer_;
  const membership::Url endpoint_;
  std::optional<std::string> token_;  // empty text: calls need none
  std::vector<OnDone> awaiting_login_;
  std::list<std::unique_ptr<Channel>> channels_;  // only the last one takes new calls
  std::list<std::unique_ptr<HttpFetch>> gets_;
};

}  // namespace cairn::client

// HttpLink: sends one request of HTTP/1.1 at a time, and keeps the last connection. Its calls block,
// and turn the caller's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/net/http/client/http1_client.h"
#include "src/services/frontend/client/http_fetch.h"
#include "src/services/s3/link/gateway_link.h"
#include "src/services/s3/link/proxy.h"

namespace cairn::s3 {

class HttpLink final : private env::Network {
 public:
  // It uses `run_turn` and `gives_up` of `options`, which outlive it.
  HttpLink(const env::Env& env, const GatewayLink::Options& options)
      : env_(env), options_(options), client_(env.executor) {}
  // Call it once, before Send. Without a file, it trusts the system's CAs.
  Status Trust(const std::string& ca_file);

  // `head` ends with its empty line. Unavailable: there was no whole answer. Unknown: it is not HTTP.
  Result<ClientAnswer> Send(const client::WebUrl& to, const std::optional<Proxy>& proxy,
                            std::string head, const RequestBody& body = {});
  // Whether all of the present or last request has gone out.
  bool sent() const { return begun_ && client_.sent(); }
  void Close() { client_.Close(); }
  const env::Env& env() const { return env_; }

 private:
  Status AwaitAnswer(env::Duration timeout);
  Status Explain(const Status& outcome) const;
  env::Time Now() const { return env_.executor.NowExact(); }
  bool IsUnsizedError() {
    return client_.reader().unsized() && client_.reader().answer().status >= 300;
  }

  // The network below TLS.
  std::unique_ptr<env::Stream> Connect(const env::Address& address) override;
  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler accept) override {
    return env_.network.Listen(address, std::move(accept));
  }

  const env::Env env_;
  const GatewayLink::Options& options_;
  std::unique_ptr<client::Dialer> dialer_;
  http::Http1Client client_;
  membership::Url server_;  // of its connection
  std::optional<Proxy> proxy_;

  // Of the present request.
  bool begun_ = false;
  std::optional<Status> outcome_;
};

}  // namespace cairn::s3

// HttpLink: sends one request of HTTP/1.1 at a time, and keeps the last connection. Its calls block,
// and turn the caller's loop.
#pragma once

#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/services/common/client/http_fetch.h"
#include "src/services/s3/link/gateway_link.h"
#include "src/services/s3/link/proxy.h"

namespace cairn::s3 {

class HttpLink final : private env::StreamHandler, private env::Network {
 public:
  // It uses `run_turn` and `gives_up` of `options`, which outlive it.
  HttpLink(const env::Env& env, const GatewayLink::Options& options)
      : env_(env), options_(options) {}
  // Call it once, before Send. Without a file, it trusts the system's CAs.
  Status Trust(const std::string& ca_file);

  // `head` ends with its empty line. Unavailable: there was no whole answer. Unknown: it is not HTTP.
  Result<ClientAnswer> Send(const client::WebUrl& to, const std::optional<Proxy>& proxy,
                            std::string head, const RequestBody& body = {});
  // Whether all of the present or last request has gone out.
  bool sent() const { return sent_; }
  void Close() { stream_.reset(); }
  const env::Env& env() const { return env_; }

 private:
  void AwaitAnswer(env::Duration timeout);
  void OnConnected() override;
  void OnWritable() override;
  void OnData(std::string_view bytes) override;
  void OnClosed(const Status& why) override;
  env::Time Now() const { return env_.executor.NowExact(); }
  bool IsUnsizedError() { return reader_.unsized() && reader_.answer().status >= 300; }

  // The network below TLS.
  std::unique_ptr<env::Stream> Connect(const env::Address& address) override;
  Result<std::unique_ptr<env::Listener>> Listen(const env::Address& address,
                                                AcceptHandler accept) override {
    return env_.network.Listen(address, std::move(accept));
  }

  const env::Env env_;
  const GatewayLink::Options& options_;
  std::unique_ptr<client::Dialer> dialer_;
  std::unique_ptr<env::Stream> stream_;
  membership::Url server_;  // of that stream
  std::optional<Proxy> proxy_;
  bool connected_ = false;

  // Of the present request.
  const RequestBody* body_ = nullptr;
  uint64_t read_ = 0;  // of the body
  std::string unsent_;
  AnswerReader reader_;
  bool sent_ = false, answered_ = false;
  Status failure_;
  env::Time moved_;  // when bytes last did
};

}  // namespace cairn::s3

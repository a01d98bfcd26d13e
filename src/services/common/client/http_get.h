// HttpGet: one GET on a connection of its own. It speaks HTTP/1.0, so the answer has no chunks and
// ends with the connection.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/env/executor.h"
#include "src/env/network.h"

namespace cairn::client {

struct HttpAnswer {
  int status = 0;
  std::string body;
};

class HttpGet final : private env::StreamHandler {
 public:
  using Done = absl::AnyInvocable<void(Result<HttpAnswer> answer)>;
  struct Request {
    std::string host;
    std::string path;
    std::string token;  // may be empty
    env::Duration timeout;
  };

  // `stream` is being opened. `done` runs once, and may destroy this object.
  HttpGet(env::Executor& executor, std::unique_ptr<env::Stream> stream, const Request& request,
          Done done);
  HttpGet(const HttpGet&) = delete;
  HttpGet& operator=(const HttpGet&) = delete;
  ~HttpGet() override { executor_.Cancel(timer_); }

 private:
  void OnConnected() override { OnWritable(); }
  void OnWritable() override;
  void OnData(std::string_view bytes) override;
  void OnClosed(const Status& why) override;
  void Finish(Result<HttpAnswer> answer);

  env::Executor& executor_;
  std::unique_ptr<env::Stream> stream_;
  Done done_;
  env::TimerId timer_;
  std::string unsent_;
  std::string received_;
};

}  // namespace cairn::client

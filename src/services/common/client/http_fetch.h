// HttpFetch: one request of HTTP/1.1, on a connection of its own. It follows no redirect.
#pragma once

#include <absl/functional/any_invocable.h>

#include <memory>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/cluster/membership/url.h"
#include "src/env/executor.h"
#include "src/env/network.h"

namespace cairn::client {

// A URL with http or https. It may have a path and a query, and needs no port.
struct WebUrl {
  membership::Url server;
  std::string host;  // for the header Host
  std::string path;  // with the query
};
Result<WebUrl> ParseWebUrl(std::string_view text);

struct HttpAnswer {
  int status = 0;
  std::string body;
};

class HttpFetch final : private env::StreamHandler {
 public:
  using Done = absl::AnyInvocable<void(Result<HttpAnswer> answer)>;
  struct Request {
    std::string host;
    std::string path;
    std::string token;  // the header Authorization; may be empty
    env::Duration timeout;
    std::string content_type = {};  // not empty: it is a POST
    std::string body = {};
    size_t most_bytes = 64 << 20;  // of the answer
  };

  // `stream` is being opened. `done` runs once, and may destroy this object.
  HttpFetch(env::Executor& executor, std::unique_ptr<env::Stream> stream, const Request& request,
            Done done);
  HttpFetch(const HttpFetch&) = delete;
  HttpFetch& operator=(const HttpFetch&) = delete;
  ~HttpFetch() override;

 private:
  struct Parser;

  void OnConnected() override { OnWritable(); }
  void OnWritable() override;
  void OnData(std::string_view bytes) override;
  void OnClosed(const Status& why) override;
  HttpAnswer TakeAnswer();
  void Finish(Result<HttpAnswer> answer);

  env::Executor& executor_;
  std::unique_ptr<env::Stream> stream_;
  Done done_;
  env::TimerId timer_;
  std::string unsent_;
  std::string unparsed_;
  size_t bytes_left_;
  const std::unique_ptr<Parser> parser_;
};

}  // namespace cairn::client

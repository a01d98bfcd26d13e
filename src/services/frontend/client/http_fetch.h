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
#include "src/net/http/client/http1_client.h"

namespace cairn::client {

// A URL with http or https. It may have a path and a query, and needs no port.
struct WebUrl {
  membership::Url server;
  std::string host;  // for the header Host
  std::string path;  // with the query
};
Result<WebUrl> ParseWebUrl(std::string_view text);

class HttpFetch {
 public:
  using Done = absl::AnyInvocable<void(Result<http::ClientAnswer> answer)>;
  struct Request {
    std::string host;
    std::string path;
    std::string token;  // the header Authorization; may be empty
    env::Duration timeout;
    std::string content_type = {};  // not empty: it is a POST
    std::string body = {};
    size_t most_bytes = 64 << 20;  // of the answer's body
  };

  // `stream` is being opened. `done` runs once, and may destroy this object.
  HttpFetch(env::Executor& executor, std::unique_ptr<env::Stream> stream, const Request& request,
            Done done);

 private:
  void Finish(const Status& outcome);

  http::Http1Client client_;
  Done done_;
};

}  // namespace cairn::client

#include "src/services/frontend/client/http_fetch.h"

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/base/quoted.h"

namespace cairn::client {

Result<WebUrl> ParseWebUrl(std::string_view text) {
  const bool tls = text.starts_with("https://");
  const auto is_odd = [](char c) { return c <= ' ' || c > '~' || c == '#'; };
  if ((!tls && !text.starts_with("http://")) || std::ranges::any_of(text, is_odd))
    return Invalid(Quoted(text) + " is not a URL such as https://example.com/path");
  const size_t begin = text.find("//") + 2;
  const size_t end = std::min(text.find_first_of("/?", begin), text.size());
  std::string host(text.substr(begin, end - begin)), path(text.substr(end));
  std::string origin(text.substr(0, end));
  if (host.ends_with(']') || host.find(':') == std::string::npos) origin += tls ? ":443" : ":80";
  Result<membership::Url> server = membership::ParseUrl(origin);
  if (!server.ok()) return server.status();
  if (!path.starts_with('/')) path = "/" + path;
  return WebUrl{*std::move(server), std::move(host), std::move(path)};
}

HttpFetch::HttpFetch(env::Executor& executor, std::unique_ptr<env::Stream> stream,
                     const Request& request, Done done)
    : client_(executor), done_(std::move(done)) {
  const bool posts = !request.content_type.empty();
  std::string bytes = (posts ? "POST " : "GET ") + request.path +
                      " HTTP/1.1\r\nHost: " + request.host +
                      "\r\nUser-Agent: cairn\r\nConnection: close\r\n";
  if (!request.token.empty()) bytes += "Authorization: " + request.token + "\r\n";
  if (posts) {
    bytes += "Content-Type: " + request.content_type +
             "\r\nContent-Length: " + std::to_string(request.body.size()) + "\r\n";
  }
  bytes.append("\r\n").append(request.body);
  client_.CloseAfter(request.timeout);
  client_.Send(std::move(stream),
               {std::move(bytes), {.takes_unsized = true, .max_body_bytes = request.most_bytes}},
               [this](const Status& outcome) { Finish(outcome); });
}

void HttpFetch::Finish(const Status& outcome) {
  client_.Close();
  if (outcome.ok()) return std::exchange(done_, nullptr)(std::move(client_.reader().answer()));
  std::string why = outcome.message();
  if (outcome.reason() == Reason::kClosedByServer) why = "the server closed the connection";
  if (outcome.code() == StatusCode::kDeadlineExceeded) why = "the server did not answer in time";
  if (outcome.code() == StatusCode::kResourceExhausted) why = "the server's answer is too large";
  if (outcome.code() == StatusCode::kUnknown) why = "the server's answer is not HTTP";
  std::exchange(done_, nullptr)(Status(outcome.code(), outcome.reason(), std::move(why)));
}

}  // namespace cairn::client

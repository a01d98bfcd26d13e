#include "src/services/common/client/http_fetch.h"

#include <algorithm>
#include <boost/beast/http/parser.hpp>
#include <boost/beast/http/string_body.hpp>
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

struct HttpFetch::Parser : boost::beast::http::response_parser<boost::beast::http::string_body> {};

HttpFetch::HttpFetch(env::Executor& executor, std::unique_ptr<env::Stream> stream,
                     const Request& request, Done done)
    : executor_(executor),
      stream_(std::move(stream)),
      done_(std::move(done)),
      bytes_left_(request.most_bytes),
      parser_(std::make_unique<Parser>()) {
  parser_->header_limit(64 << 10);
  parser_->body_limit(request.most_bytes);
  const bool posts = !request.content_type.empty();
  unsent_ = (posts ? "POST " : "GET ") + request.path + " HTTP/1.1\r\nHost: " + request.host +
            "\r\nUser-Agent: cairn\r\nConnection: close\r\n";
  if (!request.token.empty()) unsent_ += "Authorization: " + request.token + "\r\n";
  if (posts) {
    unsent_ += "Content-Type: " + request.content_type +
               "\r\nContent-Length: " + std::to_string(request.body.size()) + "\r\n";
  }
  unsent_.append("\r\n").append(request.body);
  timer_ = executor_.Schedule(executor_.NowExact() + request.timeout, [this] {
    Finish(Status(StatusCode::kDeadlineExceeded, "the server did not answer in time"));
  });
  stream_->Start(this);
}

HttpFetch::~HttpFetch() { executor_.Cancel(timer_); }

void HttpFetch::OnWritable() {
  const std::string_view rest = unsent_;
  unsent_.erase(0, stream_->Write({&rest, 1}));
}

void HttpFetch::OnData(std::string_view bytes) {
  using boost::beast::http::error;
  unparsed_ += bytes;
  boost::beast::error_code failure;
  size_t used = 0;
  while (!failure && !parser_->is_done() && used < unparsed_.size())
    used += parser_->put(boost::asio::buffer(unparsed_) + used, failure);
  unparsed_.erase(0, used);
  if (bytes.size() > bytes_left_ || failure == error::body_limit)
    return Finish(Status(StatusCode::kResourceExhausted, "the server's answer is too large"));
  bytes_left_ -= bytes.size();
  if (failure && failure != error::need_more)
    return Finish(Status(StatusCode::kUnknown, "the server's answer is not HTTP"));
  if (parser_->is_done()) Finish(TakeAnswer());
}

void HttpFetch::OnClosed(const Status& why) {
  if (why.ok() && parser_->is_header_done() && parser_->need_eof()) return Finish(TakeAnswer());
  Finish(Status(StatusCode::kUnavailable,
                why.ok() ? "the server closed the connection" : why.message()));
}

HttpAnswer HttpFetch::TakeAnswer() {
  return {static_cast<int>(parser_->get().result_int()), std::move(parser_->get().body())};
}

void HttpFetch::Finish(Result<HttpAnswer> answer) {
  executor_.Cancel(std::exchange(timer_, {}));
  stream_.reset();
  std::exchange(done_, nullptr)(std::move(answer));
}

}  // namespace cairn::client

#include "src/services/common/client/http_get.h"

#include <absl/strings/ascii.h>

#include <charconv>
#include <optional>
#include <utility>

#include "src/base/text.h"

namespace cairn::client {
namespace {

constexpr size_t kMaxAnswerBytes = 64 << 20;

std::optional<size_t> NumberAfter(std::string_view text, std::string_view mark) {
  const size_t at = text.find(mark);
  if (at == std::string_view::npos) return std::nullopt;
  text = Trim(text.substr(at + mark.size()));
  size_t number = 0;
  const auto parsed = std::from_chars(text.data(), text.data() + text.size(), number);
  return parsed.ec == std::errc() ? std::optional(number) : std::nullopt;
}

// `closed` says how the connection ended.
Result<HttpAnswer> Parse(const std::string& received, const Status& closed) {
  constexpr std::string_view kEndOfHead = "\r\n\r\n";
  const Status cut(StatusCode::kUnavailable,
                   closed.ok() ? "the server closed the connection" : closed.message());
  const size_t end = received.find(kEndOfHead);
  if (end == std::string::npos) return cut;
  const std::string head = absl::AsciiStrToLower(received.substr(0, end));
  const std::optional<size_t> status = NumberAfter(head, " ");
  if (!head.starts_with("http/1.") || !status || *status > 999) {
    return Status(StatusCode::kUnknown, "the server's answer is not HTTP");
  }
  HttpAnswer answer{static_cast<int>(*status), received.substr(end + kEndOfHead.size())};
  const std::optional<size_t> length = NumberAfter(head, "\r\ncontent-length:");
  if (length ? *length != answer.body.size() : !closed.ok()) return cut;
  return answer;
}

}  // namespace

HttpGet::HttpGet(env::Executor& executor, std::unique_ptr<env::Stream> stream,
                 const Request& request, Done done)
    : executor_(executor), stream_(std::move(stream)), done_(std::move(done)) {
  unsent_ = "GET " + request.path + " HTTP/1.0\r\nHost: " + request.host + "\r\n";
  if (!request.token.empty()) unsent_ += "Authorization: " + request.token + "\r\n";
  unsent_ += "\r\n";
  timer_ = executor_.Schedule(executor_.NowExact() + request.timeout, [this] {
    Finish(Status(StatusCode::kDeadlineExceeded, "the server did not answer in time"));
  });
  stream_->Start(this);
}

void HttpGet::OnWritable() {
  const std::string_view rest = unsent_;
  unsent_.erase(0, stream_->Write({&rest, 1}));
}

void HttpGet::OnData(std::string_view bytes) {
  if (received_.size() + bytes.size() > kMaxAnswerBytes) {
    return Finish(Status(StatusCode::kResourceExhausted, "the server's answer is too large"));
  }
  received_ += bytes;
}

void HttpGet::OnClosed(const Status& why) { Finish(Parse(received_, why)); }

void HttpGet::Finish(Result<HttpAnswer> answer) {
  executor_.Cancel(std::exchange(timer_, {}));
  stream_.reset();
  std::exchange(done_, nullptr)(std::move(answer));
}

}  // namespace cairn::client

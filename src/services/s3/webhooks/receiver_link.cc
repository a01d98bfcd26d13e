#include "src/services/s3/webhooks/receiver_link.h"

#include <absl/strings/ascii.h>
#include <absl/strings/str_cat.h>

#include <algorithm>
#include <utility>

#include "src/base/invalid.h"
#include "src/services/common/client/http_fetch.h"

namespace cairn::s3 {
namespace {

// Most servers wait longer. And one that serves a single connection at a time gets to the others.
constexpr env::Duration kReceiverIdleTime = env::seconds(2);
constexpr size_t kMostReceiverAnswerBytes = 64 << 10;

}  // namespace

Result<Receiver> ReceiverOf(const catalogpb::Webhook& webhook) {
  const std::string &url = webhook.url(), &token = webhook.token();
  const Result<client::WebUrl> parsed = client::ParseWebUrl(url);
  if (!parsed.ok() || parsed->host.find('@') != std::string::npos) {
    return Invalid(
        "the URL must be like https://example.com/path, without blanks and #; give a password as "
        "the token \"Basic BASE64\"");
  }
  if (!std::ranges::all_of(token, [](char c) { return absl::ascii_isprint(c); }))
    return Invalid("the token must be one line of ASCII");
  std::string head = absl::StrCat("POST ", parsed->path, " HTTP/1.1\r\nHost: ", parsed->host,
                                  "\r\nUser-Agent: cairn\r\n");
  if (!token.empty()) {
    const bool has_scheme = token.find(' ') != std::string::npos;
    absl::StrAppend(&head, "Authorization: ", has_scheme ? "" : "Bearer ", token, "\r\n");
  }
  return Receiver{parsed->server, head + "Content-Type: application/json\r\nContent-Length: "};
}

env::Future<Status> ReceiverLink::Post(std::string_view body) {
  env::Future<Status> answered;
  done_ = answered.Setter();
  request_ = receiver_.head;
  request_.append(std::to_string(body.size())).append("\r\n\r\n").append(body);
  Send();
  return answered;
}

void ReceiverLink::Send() {
  CloseAfter(timeout_);
  reader_ = AnswerReader(/*head_request=*/false, /*keep_body=*/false);
  written_ = received_ = 0;
  reused_ = stream_ != nullptr;
  if (reused_) return OnWritable();
  stream_ = network_.Connect(receiver_.server.ToAddress());
  stream_->Start(this);
}

void ReceiverLink::OnWritable() {
  const std::string_view rest = std::string_view(request_).substr(written_);
  if (!rest.empty()) written_ += stream_->Write({&rest, 1});
}

// Bytes beyond an answer end the connection, so that they cannot confirm the next event.
void ReceiverLink::OnData(std::string_view bytes) {
  if (!done_) return stream_.reset();
  if (received_ == 0) closes_ = bytes.starts_with("HTTP/1.0");
  received_ += bytes.size();
  const bool exact = reader_.Feed(bytes) == bytes.size();
  if (!reader_.done() && !reader_.failed() && received_ <= kMostReceiverAnswerBytes) return;
  if (closes_ || !reader_.done() || !exact || written_ < request_.size() ||
      reader_.answer().Header("connection") == "close")
    stream_.reset();
  Finish("its answer is not HTTP");
}

void ReceiverLink::OnClosed(const Status& why) {
  stream_.reset();
  if (!done_) return;
  // The receiver may have closed an idle connection just as the request went out.
  if (reused_ && received_ == 0) return Send();
  Finish(why.ok() ? "it has closed the connection" : why.message());
}

// Only the status counts, whatever becomes of the answer's body.
void ReceiverLink::Finish(std::string_view why_unanswered) {
  CloseAfter(kReceiverIdleTime);
  const int status = reader_.answer().status;
  Status outcome;
  if (status / 100 != 2) {
    outcome = {StatusCode::kUnavailable, status < 200
                                             ? std::string(why_unanswered)
                                             : absl::StrCat("it answers with status ", status)};
  }
  std::exchange(done_, nullptr)(std::move(outcome));
}

void ReceiverLink::CloseAfter(env::Duration time) {
  executor_.Cancel(timer_);
  timer_ = executor_.Schedule(executor_.Now() + time, [this] {
    stream_.reset();
    if (done_) Finish("it does not answer in time");
  });
}

}  // namespace cairn::s3

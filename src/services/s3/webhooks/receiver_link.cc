#include "src/services/s3/webhooks/receiver_link.h"

#include <absl/strings/str_cat.h>

#include <utility>

namespace cairn::s3 {
namespace {

// Most servers wait longer. And one that serves a single connection at a time gets to the others.
constexpr env::Duration kReceiverIdleTime = env::seconds(2);
constexpr size_t kMostReceiverAnswerBytes = 64 << 10;

}  // namespace

env::Future<Status> ReceiverLink::Post(std::string_view body) {
  env::Future<Status> answered;
  done_ = answered.Setter();
  request_ = receiver_.head;
  request_.append(std::to_string(body.size())).append("\r\n\r\n").append(body);
  Send();
  return answered;
}

void ReceiverLink::Send() {
  client_.CloseAfter(timeout_);
  const bool reused = client_.is_open();
  client_.Send(reused ? nullptr : network_.Connect(receiver_.server.ToAddress()),
               {request_, {.keep_body = false, .max_body_bytes = kMostReceiverAnswerBytes}},
               [this, reused](const Status& end) {
                 // The receiver may have closed an idle connection just as the request went out.
                 if (reused && end.code() == StatusCode::kUnavailable && !client_.heard())
                   return Send();
                 Finish(end);
               });
}

// Only the status counts, whatever becomes of the answer's body.
void ReceiverLink::Finish(const Status& why_unanswered) {
  client_.CloseAfter(kReceiverIdleTime);
  const int status = client_.reader().answer().status;
  Status outcome;
  if (status / 100 != 2) {
    outcome = {StatusCode::kUnavailable, status < 200
                                             ? why_unanswered.message()
                                             : absl::StrCat("it answers with status ", status)};
  }
  std::exchange(done_, nullptr)(std::move(outcome));
}

}  // namespace cairn::s3

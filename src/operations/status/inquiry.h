// What `cairn status` and `cairn raft` share: they ask all endpoints, once or every second.
#pragma once

#include <functional>
#include <span>
#include <string>
#include <string_view>

#include "src/services/frontend/client/options.h"
#include "src/services/frontend/command.h"

namespace cairn::status {

struct Inquiry {
  struct Answer {
    std::string endpoint;
    Result<std::string> message;
  };
  struct Shown {
    std::string text;
    int exit_status;
  };

  std::string_view method;
  std::string request;  // the login is added as the fields of a ReportRequest
  bool json;
  std::function<Shown(std::span<Answer> answers, bool colour, int64_t unix_ms)> show;
};

// For a verb with client::ConnectionFlags and --watch.
Result<int> Inquire(const frontend::Invocation& call, const Inquiry& inquiry);

// Writes over the previous screen, which does not flicker. The top matters most, so it never scrolls.
std::string Redrawn(const std::string& screen, size_t rows);

// If this fails, the answer has the reason.
template <class Message>
bool ParseAnswer(Inquiry::Answer& answer, Message* message) {
  if (answer.message.ok() && !message->ParseFromString(*answer.message))
    answer.message = Status(StatusCode::kInternal, "its answer is malformed");
  return answer.message.ok();
}

}  // namespace cairn::status

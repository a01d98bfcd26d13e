#include "src/services/primary/pair/messages.h"

#include "src/base/text.h"
#include "src/services/primary/pair/options.h"

namespace cairn::primary {

std::optional<Reply> ObjectionTo(std::string_view input, std::string_view save_line) {
  if (input.size() > kMaxInputBytes) {
    return Reply{Outcome::kTooLarge,
                 "a request has at most " + std::to_string(kMaxInputBytes) + " bytes"};
  }
  // Node also ends a line at U+2028 and U+2029. In C, a zero byte ends a text.
  const auto has = [input](std::string_view part) { return input.find(part) != input.npos; };
  if (has("\n") || has("\r") || has({"\0", 1}) || has("\xe2\x80\xa8") || has("\xe2\x80\xa9") ||
      !IsUtf8(input)) {
    return Reply{Outcome::kBadRequest,
                 "a request is one line of UTF-8 text, without line breaks or zero bytes"};
  }
  if (!save_line.empty() && Trim(input) == Trim(save_line))
    return Reply{Outcome::kBadRequest, "this line is reserved for checkpoints"};
  return std::nullopt;
}

}  // namespace cairn::primary

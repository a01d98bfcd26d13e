// The target shard_questions: the questions to a root, and its answers.
#include "src/services/sharding/order/questions.h"

#include "fuzz/target.h"
#include "src/base/check.h"

namespace cairn::sharding::questions_target {

template <class Decode>
void RoundTrip(std::string_view input, Decode decode) {
  const auto message = decode(input);
  if (!message) return;
  const std::string bytes = Encode(*message);
  CHECK(Encode(decode(bytes).value()) == bytes);
}

void ReadInput(std::string_view input) {
  RoundTrip(input, DecodeTicketQuestion);
  RoundTrip(input, DecodeTicket);
  RoundTrip(input, DecodeNowAnswer);
}

std::vector<std::string> Seeds() {
  return {Encode(TicketQuestion{GroupId(3), 200, 17, {16, 12, 1 << 20}, {-1, 7}}),
          Encode(Ticket{1 << 24, 17, LogIndex(9), {7}, {"one", "two"}}),
          Encode(NowAnswer{1 << 24, 5, 4, "list", {17, 3}})};
}

const bool kAdded = fuzz::AddTarget("shard_questions", {ReadInput, Seeds});

}  // namespace cairn::sharding::questions_target

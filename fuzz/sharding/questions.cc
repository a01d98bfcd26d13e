// The target shard_questions: the questions to a root, and its answers.
#include "src/services/sharding/order/questions.h"

#include "fuzz/target.h"
#include "src/base/check.h"

namespace cairn::sharding::questions_target {

template <class Message>
void RoundTrip(std::string_view input) {
  const std::optional<Message> message = codec::Parse<Message>(input);
  if (!message) return;
  const std::string bytes = codec::Encode(*message);
  CHECK(codec::Encode(codec::Parse<Message>(bytes).value()) == bytes);
}

void ReadInput(std::string_view input) {
  RoundTrip<TicketQuestion>(input);
  RoundTrip<Ticket>(input);
  RoundTrip<NowAnswer>(input);
}

std::vector<std::string> Seeds() {
  return {codec::Encode(TicketQuestion{GroupId(3), 200, 17, {16, 12, 1 << 20}, {-1, 7}}),
          codec::Encode(Ticket{1 << 24, 17, LogIndex(9), {7}, {"one", "two"}}),
          codec::Encode(NowAnswer{1 << 24, 5, 4, "list", {17, 3}})};
}

const bool kAdded = fuzz::AddTarget("shard_questions", {ReadInput, Seeds});

}  // namespace cairn::sharding::questions_target

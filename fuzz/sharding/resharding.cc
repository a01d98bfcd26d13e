// The target shard_copies: the calls for replacing shards, and their answers.
#include "fuzz/target.h"
#include "src/base/check.h"
#include "src/services/sharding/reshard/messages.h"

namespace cairn::sharding::reshard::resharding_target {

template <class Message>
void RoundTrip(std::string_view input) {
  const Result<Message> message = Unpack<Message>(input);
  if (!message.ok()) return;
  const std::string bytes = Pack(*message);
  CHECK(Pack(*Unpack<Message>(bytes)) == bytes);
}

template <class... Asks>
void ReadAs(std::string_view input) {
  (RoundTrip<Asks>(input), ...);
  (RoundTrip<typename Asks::Answer>(input), ...);
}

std::vector<std::string> Seeds() {
  return {Pack(AskVersions{7, 5, 1 << 24, 3, 1 << 25, 17, true}),
          Pack(AskRequests{9, 17, {{GroupId(4), {"", "m"}}, {GroupId(5), {"m", ""}}}}),
          Pack(AskRequests::Answer{12, true, {"one", ""}}),
          Pack(ReshardRequest{true, {"a", "m"}, 0})};
}

const bool kAdded =
    fuzz::AddTarget("shard_copies", {ReadAs<AskVersions, AskRequests, AskToSlow, AskSample,
                                            AskMiddle, ReshardRequest, AskToKeep, AskToStop>,
                                     Seeds});

}  // namespace cairn::sharding::reshard::resharding_target

#include "src/net/relay/relay.h"

#include <utility>

namespace cairn::relay {

static_assert(kAnswersFrame == kRequestsFrame + 1);

std::unique_ptr<Link> Relay::MakeOutgoing(NodeId, uint64_t id, Link::SendFrame send) {
  return std::make_unique<OutgoingCalls>(executor_, id, std::move(send), options_.metadata,
                                         options_.connection_budget_bytes);
}

std::unique_ptr<Link> Relay::MakeIncoming(NodeId from, uint64_t id, Link::SendFrame send) {
  return std::make_unique<IncomingCalls>(executor_, from, id, std::move(send), options_,
                                         destination_);
}

}  // namespace cairn::relay

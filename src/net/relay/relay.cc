#include "src/net/relay/relay.h"

#include <algorithm>

namespace cairn::relay {

Link::SendFrame Relay::SenderTo(NodeId member, uint8_t kind) {
  return [this, member, kind](std::string frame) {
    return sender_.Send(member, transport::Channel::kBulk, {kind, std::move(frame), {}});
  };
}

OutgoingCalls& Relay::LinkTo(NodeId member) {
  Outgoing& outgoing = outgoing_[member];
  if (outgoing.link == nullptr || outgoing.link->broken()) {
    outgoing.id = executor_.random().Next();
    outgoing.link =
        std::make_unique<OutgoingCalls>(executor_, outgoing.id, SenderTo(member, kRequestsFrame),
                                        options_.metadata, options_.connection_budget_bytes);
    TickLater();
  }
  return *outgoing.link;
}

void Relay::OnFrame(NodeId from, uint8_t kind, std::string_view payload) {
  WireReader reader(payload);
  const uint64_t id = reader.U64();
  if (!reader.ok()) return;
  if (kind == kAnswersFrame) {
    const auto found = outgoing_.find(from);
    if (found != outgoing_.end() && found->second.id == id)
      found->second.link->OnFrame(reader.rest());
    return;
  }
  // If this is not the first frame of a new link, that link breaks at once.
  const auto [link, is_new] =
      incoming_.try_emplace({from, id}, executor_, from, id, SenderTo(from, kAnswersFrame),
                            options_.metadata, options_.connection_budget_bytes, destination_);
  if (is_new) TickLater();
  link->second.OnFrame(reader.rest());
}

bool Relay::busy() const {
  return std::ranges::any_of(incoming_, [](const auto& each) { return each.second.busy(); });
}

void Relay::TickLater() {
  if (timer_ == env::TimerId())
    timer_ = executor_.Schedule(executor_.Now() + Link::kTick, [this] { Tick(); });
}

void Relay::Tick() {
  timer_ = {};
  for (auto& [member, outgoing] : outgoing_) {
    if (outgoing.link->TakeIdle()) outgoing.link->Break();
    outgoing.link->Tick();
  }
  for (auto& [key, link] : incoming_) {
    link.ConfirmRequests();
    link.Tick();
  }
  std::erase_if(outgoing_, [](const auto& each) { return each.second.link->broken(); });
  std::erase_if(incoming_, [](const auto& each) { return each.second.over(); });
  if (!outgoing_.empty() || !incoming_.empty()) TickLater();
}

}  // namespace cairn::relay

#include "src/net/relay/links.h"

#include <algorithm>

namespace cairn::relay {

Link::SendFrame Links::SenderTo(NodeId member, uint8_t kind) {
  return [this, member, kind](std::string frame) {
    return sender_.Send(member, transport::Channel::kBulk, {kind, std::move(frame), {}});
  };
}

Link& Links::To(NodeId member, Label label) {
  Outgoing& outgoing = outgoing_[{member, label}];
  if (outgoing.link != nullptr) {
    if (!outgoing.link->broken()) return *outgoing.link;
    replaced_.push_back(std::move(outgoing.link));
  }
  outgoing.id = uint64_t{label} << 40 | executor_.random().Next() >> (label != 0 ? 24 : 1);
  outgoing.link = maker_.MakeOutgoing(member, outgoing.id, SenderTo(member, kind_));
  TickLater();
  return *outgoing.link;
}

void Links::OnFrame(NodeId from, uint8_t kind, std::string_view payload) {
  WireReader reader(payload);
  const uint64_t id = reader.U64();
  if (!reader.ok()) return;
  if (kind != kind_) {
    const auto found = outgoing_.find({from, LabelOf(id)});
    if (found != outgoing_.end() && found->second.id == id)
      found->second.link->OnFrame(reader.rest());
    return;
  }
  // If this is not the first frame of a new link, that link breaks at once.
  std::unique_ptr<Link>& link = incoming_[{from, id}];
  if (link == nullptr) {
    link = maker_.MakeIncoming(from, id, SenderTo(from, static_cast<uint8_t>(kind_ + 1)));
    TickLater();
  }
  link->OnFrame(reader.rest());
}

bool Links::busy() const {
  return std::ranges::any_of(incoming_, [](const auto& each) { return each.second->busy(); });
}

void Links::TickLater() {
  if (!timer_.waiting()) timer_.After(Link::kTick, [this] { Tick(); });
}

void Links::Tick() {
  replaced_.clear();
  for (auto& [key, outgoing] : outgoing_) {
    Link& link = *outgoing.link;  // its break may replace it
    if (link.TakeIdle()) link.Break();
    link.Tick();
  }
  for (auto& [key, link] : incoming_) link->Tick();
  std::erase_if(outgoing_, [](const auto& each) { return each.second.link->broken(); });
  std::erase_if(incoming_, [](const auto& each) { return each.second->over(); });
  if (!outgoing_.empty() || !incoming_.empty()) TickLater();
}

}  // namespace cairn::relay

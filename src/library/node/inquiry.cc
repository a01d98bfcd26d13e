#include "src/library/node/inquiry.h"

#include <vector>

namespace cairn::node {

void Inquiry::Ask(const Addresses& nodes) {
  std::erase_if(others_, [&](const auto& other) { return !nodes.contains(other.first); });
  for (const auto& [id, address] : nodes) {
    Other& other = others_[id];
    if (other.address == address) continue;
    other.address = address;
    other.answer.reset();
    other.asking = std::make_unique<transport::IntroductionClient>(
        env_, std::vector<env::Address>{{address}},
        [&other](std::string_view bytes) { other.answer = Introduction::Decode(bytes); },
        [&other](const Status&) { other.answer.reset(); });
  }
}

const Introduction* Inquiry::AnswerOf(NodeId node) const {
  const auto found = others_.find(node);
  return found != others_.end() && found->second.answer ? &*found->second.answer : nullptr;
}

}  // namespace cairn::node

// Inquiry: asks some nodes for their introductions, again and again, and keeps the last answers.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>

#include "src/library/node/introduction.h"
#include "src/net/transport/introduction_client.h"

namespace cairn::node {

class Inquiry {
 public:
  explicit Inquiry(env::Env env) : env_(env) {}

  // From now on it asks these, and no others.
  void Ask(const Addresses& nodes);
  // Null: none yet, or the last question has failed. Another node may answer at that address.
  const Introduction* AnswerOf(NodeId node) const;

 private:
  struct Other {
    std::string address;
    std::optional<Introduction> answer;
    std::unique_ptr<transport::IntroductionClient> asking;
  };

  const env::Env env_;
  std::map<NodeId, Other> others_;
};

}  // namespace cairn::node

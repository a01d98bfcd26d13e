// The token file of a process outside the members.
#include "src/objects/remote/token.h"

#include <string>
#include <vector>

#include "fuzz/target.h"

namespace cairn::fuzz::node_token {
namespace {

void Read(std::string_view input) {
  const Result<objects::Token> token = objects::ParseToken(input);
  if (!token.ok()) return;
  const std::string text = objects::FormatToken(*token);
  CHECK(objects::FormatToken(*objects::ParseToken(text)) == text);
}

std::vector<std::string> Seeds() {
  const objects::PortKey key{ClusterId(1), 2, std::string(objects::kPortSecretBytes, 's')};
  return {objects::FormatToken({"w1", key, {{"tls:10.0.0.1:2390"}, {"[::1]:2390"}}})};
}

const bool kAdded = AddTarget("node_token", {Read, Seeds});

}  // namespace
}  // namespace cairn::fuzz::node_token

// Token: all that a process outside the members needs to reach the store `files`. `cairn node add`
// writes one, and chain/access.cc says what it opens.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/objects/chain/port.h"

namespace cairn::objects {

struct Token {
  std::string name;  // of its holder
  PortKey key;
  std::vector<env::Address> members;  // their data ports, when the token was made
};

// 1 to 63 letters, digits, dots, dashes and underscores.
Status CheckNodeName(std::string_view name);

// The text of a token file (docs/reference/formats/wire.md#tokens).
std::string FormatToken(const Token& token);
// InvalidArgument says what is wrong, and never shows a part of the text.
Result<Token> ParseToken(std::string_view text);

}  // namespace cairn::objects

#include "src/services/zookeeper/config/properties.h"

#include <absl/strings/escaping.h>

#include <algorithm>

#include "src/base/text.h"
#include "src/services/frontend/config/plain_text.h"

namespace cairn::config {
namespace {

// Removes from `text` everything up to the first of `ends` that is not escaped, and returns it.
std::string TakeUnescaped(std::string_view& text, std::string_view ends) {
  std::string taken;
  while (!text.empty() && ends.find(text[0]) == std::string_view::npos) {
    size_t length = text[0] == '\\' && text.size() > 1 ? 2 : 1;
    std::string character(1, text[length - 1]);
    if (length == 2 && character.find_first_of("tnrfu") == 0) {
      const std::string escape(text.substr(0, character == "u" ? 6 : 2));
      if (!absl::CUnescape(escape, &character)) character = escape;
      length = escape.size();
    }
    taken += character;
    text.remove_prefix(length);
  }
  return taken;
}

bool IsContinued(std::string_view line) {
  const size_t backslashes = line.size() - (line.find_last_not_of('\\') + 1);
  return backslashes % 2 == 1;
}

}  // namespace

std::vector<Property> ReadProperties(std::string_view text) {
  const std::string normal = PlainText(text);
  const std::vector<std::string_view> lines = Split(normal, '\n');
  std::vector<Property> properties;
  for (size_t i = 0; i < lines.size(); ++i) {
    std::string whole(Trim(lines[i]));
    if (whole.empty() || whole[0] == '#' || whole[0] == '!') continue;
    Property& property = properties.emplace_back();
    property.line = i + 1;
    while (IsContinued(lines[i]) && i + 1 < lines.size()) {
      whole.pop_back();
      whole += Trim(lines[++i]);
    }
    std::string_view rest = whole;
    property.key = TakeUnescaped(rest, "=: \t");
    rest = Trim(rest);
    if (rest.starts_with('=') || rest.starts_with(':')) rest = Trim(rest.substr(1));
    property.value = TakeUnescaped(rest, "");
  }
  return properties;
}

}  // namespace cairn::config

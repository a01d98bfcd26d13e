#include "src/config/properties.h"

#include <absl/strings/escaping.h>
#include <absl/strings/str_replace.h>

#include <algorithm>

#include "src/base/text.h"

namespace cairn::config {
namespace {

constexpr std::string_view kByteOrderMark = "\xEF\xBB\xBF";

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
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  const std::string normal = absl::StrReplaceAll(std::string(text), {{"\r\n", "\n"}, {"\r", "\n"}});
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

#include "src/services/zookeeper/tree/path.h"

#include <algorithm>
#include <cstdint>

#include "src/base/text.h"

namespace cairn::zookeeper {
namespace {

// UTF-8 sorts as its code points do, so ranges of characters are ranges of texts.
bool BeginsWithForbiddenCharacter(std::string_view text) {
  return (text >= "\xc2\x80" && text < "\u00a0") || (text >= "\ue000" && text < "\uf900") ||
         text >= "\ufff0";
}

bool HasAllowedCharacters(std::string_view path) {
  bool ascii = true;
  for (size_t i = 0; i < path.size(); ++i) {
    const auto byte = static_cast<uint8_t>(path[i]);
    if (byte >= ' ' && byte <= '~') continue;
    if (byte < 0x80 || BeginsWithForbiddenCharacter(path.substr(i))) return false;
    ascii = false;
  }
  return ascii || IsUtf8(path);
}

}  // namespace

bool IsValidPath(std::string_view path) {
  if (path == kRootPath) return true;
  if (!path.starts_with('/') || !HasAllowedCharacters(path)) return false;
  for (size_t begin = 1; begin <= path.size();) {
    const size_t end = std::min(path.find('/', begin), path.size());
    const std::string_view name = path.substr(begin, end - begin);
    if (name.empty() || name == "." || name == "..") return false;
    begin = end + 1;
  }
  return true;
}

}  // namespace cairn::zookeeper

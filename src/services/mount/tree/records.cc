#include "src/services/mount/tree/records.h"

#include "src/base/text.h"

namespace cairn::mount {

bool IsValidName(std::string_view name) {
  return !name.empty() && name.size() <= kMaxNameBytes && name != "." && name != ".." &&
         name.find('/') == std::string_view::npos && name.find('\0') == std::string_view::npos;
}

std::optional<std::string> NormalPath(std::string_view path) {
  std::string normal;
  for (const std::string_view name : Split(path, '/')) {
    if (name.empty() || name == ".") continue;
    if (!IsValidName(name)) return std::nullopt;
    normal.append("/").append(name);
  }
  return normal;
}

}  // namespace cairn::mount

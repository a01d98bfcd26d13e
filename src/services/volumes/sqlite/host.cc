#include "src/services/volumes/sqlite/host.h"

#include <algorithm>
#include <cstdio>
#include <cstdlib>

#include "src/services/common/config/values.h"

namespace cairn::volumes {

int Host::Log(int code, std::string_view text) const {
  const char* const copy = std::getenv("CAIRN_SQLITE_LOG");
  if (copy != nullptr && *copy != '\0' && config::ParseBool(copy).value_or(true)) {
    std::fprintf(stderr, "cairn: %.*s\n", static_cast<int>(text.size()), text.data());
  }
  constexpr size_t kLineBytes = 200;  // SQLite cuts longer lines
  while (!text.empty()) {
    const size_t length =
        text.size() <= kLineBytes ? text.size() : std::min(text.rfind(' ', kLineBytes), kLineBytes);
    api.log(code, "cairn: %.*s", static_cast<int>(length), text.data());
    text.remove_prefix(length);
    if (text.starts_with(' ')) text.remove_prefix(1);
  }
  return code;
}

}  // namespace cairn::volumes

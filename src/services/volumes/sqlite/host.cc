#include "src/services/volumes/sqlite/host.h"

#include <algorithm>
#include <atomic>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <optional>

#include "src/services/frontend/config/values.h"

namespace cairn::volumes {
namespace {

// Nothing if the user has not said.
std::optional<bool> WantsCopyOfLog() {
  const char* const copy = std::getenv("CAIRN_SQLITE_LOG");
  if (copy == nullptr || *copy == '\0') return std::nullopt;
  return config::ParseBool(copy).value_or(true);
}

void PrintLine(std::string_view text) {
  std::fprintf(stderr, "cairn: %.*s\n", static_cast<int>(text.size()), text.data());
}

}  // namespace

int Host::Refuse(int code, std::string_view text) const {
  // Some programs open their database for each request, and would repeat the line as often.
  static std::atomic<size_t> last = 0;
  const size_t hash = std::hash<std::string_view>()(text);
  if (!WantsCopyOfLog().has_value() && last.exchange(hash) != hash) PrintLine(text);
  return Log(code, text);
}

int Host::Log(int code, std::string_view text) const {
  if (WantsCopyOfLog().value_or(false)) PrintLine(text);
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

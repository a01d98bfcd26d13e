#include "src/services/etcd/api/calls/fence.h"

#include <charconv>
#include <optional>

#include "src/base/hex.h"
#include "src/base/quoted.h"

namespace cairn::etcd {
namespace {

Status Malformed(std::string_view text) {
  return {StatusCode::kInvalidArgument,
          "cairn: the metadata cairn-fence is " + Quoted(text) +
              ", but it must be KEY@REVISION: the key of a lock, with % as %25, and a revision at "
              "which it was held"};
}

}  // namespace

Result<Fence> ParseFence(std::string_view text) {
  Fence fence;
  if (text.empty()) return fence;
  const size_t at = text.rfind('@');
  if (at == std::string_view::npos || at == 0) return Malformed(text);
  const std::string_view number = text.substr(at + 1);
  const char* const end = number.data() + number.size();
  const auto [last, error] = std::from_chars(number.data(), end, fence.revision);
  if (error != std::errc() || last != end || fence.revision <= 0) return Malformed(text);
  std::optional<std::string> key = PercentUnescaped(text.substr(0, at));
  if (!key.has_value()) return Malformed(text);
  fence.key = *std::move(key);
  return fence;
}

Status LockIsLost(const Fence& fence) {
  return {StatusCode::kFailedPrecondition,
          "cairn: the lock is lost: there is no key " + Quoted(fence.key) +
              " that has existed since revision " + std::to_string(fence.revision)};
}

}  // namespace cairn::etcd

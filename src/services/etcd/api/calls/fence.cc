#include "src/services/etcd/api/calls/fence.h"

#include <charconv>
#include <optional>

#include "src/base/quoted.h"

namespace cairn::etcd {
namespace {

std::optional<std::string> Decoded(std::string_view text) {
  std::string bytes;
  bytes.reserve(text.size());
  for (size_t at = 0; at < text.size(); ++at) {
    if (text[at] != '%') {
      bytes += text[at];
      continue;
    }
    uint8_t byte = 0;
    const std::string_view digits = text.substr(at + 1, 2);
    const auto [end, error] =
        std::from_chars(digits.data(), digits.data() + digits.size(), byte, /*base=*/16);
    if (error != std::errc() || digits.size() != 2 || end != digits.data() + 2) return std::nullopt;
    bytes += static_cast<char>(byte);
    at += 2;
  }
  return bytes;
}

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
  std::optional<std::string> key = Decoded(text.substr(0, at));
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

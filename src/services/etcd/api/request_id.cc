#include "src/services/etcd/api/request_id.h"

#include <absl/strings/ascii.h>
#include <absl/strings/escaping.h>

#include <algorithm>

#include "src/base/quoted.h"
#include "src/services/etcd/api/metadata.h"
#include "src/services/etcd/state/request_records.h"

namespace cairn::etcd {

Result<RequestId> RequestIdOf(const http::CallInfo& info, command::Kind kind,
                              std::string_view message) {
  const std::string& text = info.metadata[kRequestId];
  if (text.empty()) return RequestId();
  std::string digits = text;
  std::erase(digits, '-');
  const auto is_digit = [](char c) { return absl::ascii_isxdigit(static_cast<unsigned char>(c)); };
  if (digits.size() != 2 * kRequestIdBytes || !std::ranges::all_of(digits, is_digit)) {
    return Status(StatusCode::kInvalidArgument,
                  "cairn: the metadata cairn-request-id is " + Quoted(text) +
                      ", but it must be 32 hexadecimal digits or a UUID");
  }
  return RequestId{absl::HexStringToBytes(digits), HashOfRequest(kind, message)};
}

}  // namespace cairn::etcd

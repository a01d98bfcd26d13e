#include "src/services/etcd/api/calls/request_id.h"

#include <optional>
#include <utility>

#include "src/base/hex.h"
#include "src/base/quoted.h"
#include "src/services/etcd/state/request_records.h"
#include "src/services/frontend/etcd/metadata.h"

namespace cairn::etcd {

Result<RequestId> RequestIdOf(const http::CallInfo& info, command::Kind kind,
                              std::string_view message) {
  const std::string& text = info.metadata[kRequestId];
  if (text.empty()) return RequestId();
  std::string digits = text;
  std::erase(digits, '-');
  std::optional<std::string> bytes = FromHex(digits);
  if (!bytes || bytes->size() != kRequestIdBytes) {
    return Status(StatusCode::kInvalidArgument,
                  "cairn: the metadata cairn-request-id is " + Quoted(text) +
                      ", but it must be 32 hexadecimal digits or a UUID");
  }
  return RequestId{*std::move(bytes), HashOfRequest(kind, message)};
}

}  // namespace cairn::etcd

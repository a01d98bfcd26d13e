// Event: one request of a client, as its service tells it to `cairn top` and `cairn trace`.
#pragma once

#include <array>
#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/fields.h"

namespace cairn::traffic {

// The enum and both arrays have the same order.
enum class Service : uint8_t { kEtcd, kZooKeeper, kS3, kMount, kSqlite, kJobs };
inline constexpr std::array<std::string_view, 6> kServiceNames = {"etcd",  "zookeeper", "s3",
                                                                  "mount", "sqlite",    "jobs"};
// How a permission begins that names one of the service's targets.
inline constexpr std::array<std::string_view, 6> kTargetKinds = {
    "store:", "zookeeper:", "bucket:", "fs:", "volume:", "jobs"};

// Never put a secret or a value into one.
struct Event {
  Service service = Service::kEtcd;
  std::string_view call = {};
  std::string_view user = {};    // only a proven one, because a user may see its own requests
  std::string_view client = {};  // its address, with the port
  std::string_view target =
      {};  // a store, bucket, file system or volume, or the first part of a node's path
  std::string_view key = {};
  std::string_view error = {};
  uint64_t received = 0, sent = 0;  // bytes that no earlier event of this request has told
  uint64_t earlier_bytes = 0;
  int64_t took = 0, waited = 0;  // nanoseconds; it has waited for the user's limit or turn
  bool ended = true;             // false: it only tells of bytes, while a long transfer goes on
};
void Fields(auto& io, Is<Event> auto& v) {
  io(v.service, v.call, v.user, v.client, v.target, v.key, v.error, v.received, v.sent,
     v.earlier_bytes, v.took, v.waited, v.ended);
  io.Check(static_cast<size_t>(v.service) < kServiceNames.size());
}

// As in a permission, such as bucket:photos.
inline std::string Spelled(Service service, std::string_view target) {
  return std::string(kTargetKinds[static_cast<size_t>(service)]).append(target);
}

// Such as "anna at 10.0.0.7:4711".
inline std::string ClientName(std::string_view user, std::string_view address) {
  return std::string(user).append(user.empty() ? "" : " at ").append(address);
}

}  // namespace cairn::traffic

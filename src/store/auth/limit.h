// How much a user may ask of the cluster in a second (docs/operating/activity.md#limits). The limits
// are records of the default store, beside the users. No other store gets a copy.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>

#include "src/base/fields.h"

namespace cairn::auth {

// 0: no limit.
struct Limit {
  uint64_t requests = 0, bytes = 0;
  friend bool operator==(const Limit&, const Limit&) = default;
};
void Fields(auto& io, Is<Limit> auto& v) { io(v.requests, v.bytes); }

using Limits = std::map<std::string, Limit, std::less<>>;  // by user

// A part that is not given stays as it is.
struct LimitChange {
  std::string user;
  std::optional<uint64_t> requests = {}, bytes = {};

  Limit AppliedTo(const Limit& before) const {
    return {requests.value_or(before.requests), bytes.value_or(before.bytes)};
  }
};
void Fields(auto& io, Is<LimitChange> auto& v) { io(v.user, v.requests, v.bytes); }

}  // namespace cairn::auth

// The calls behind `cairn top`, `cairn trace` and `cairn user limit`. src/operations/activity serves them.
#pragma once

#include <optional>
#include <string>

#include "src/base/json.h"
#include "src/services/frontend/permissions.h"
#include "src/services/frontend/traffic/watches.h"
#include "src/store/auth/limit.h"

namespace cairn::traffic {

// It needs no majority, because an operator needs it most when the cluster is in trouble.
inline constexpr frontend::Call<Poll, Findings> kWatchCall{
    "/cairnpb.Activity/Watch", frontend::kOwnerOrRoot, frontend::OnlyReads,
    frontend::Serving{.members = frontend::Serving::kLearnersToo, .needs_leader = false}};

inline constexpr frontend::Call<frontend::Empty, auth::Limits> kLimitsCall{
    "/cairnpb.Activity/Limits", frontend::kOwnerOrRoot, frontend::OnlyReads};

inline audit::Details DescribeLimitChange(const auth::LimitChange& change, const auth::Limit*) {
  JsonObject json;
  json.Text("user", change.user);
  if (change.requests) json.Number("requests", *change.requests);
  if (change.bytes) json.Number("bytes", *change.bytes);
  return {.request = json.End()};
}
inline constexpr frontend::Call<auth::LimitChange, auth::Limit> kSetLimitCall{
    "/cairnpb.Activity/SetLimit", frontend::Permission::kRoot, DescribeLimitChange};

}  // namespace cairn::traffic

// The calls behind `cairn standby`.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <vector>

#include "src/base/json.h"
#include "src/operations/sites/protocol/orders.h"
#include "src/services/frontend/call.h"

namespace cairn::standby {

struct SiteState {
  std::string refusal = {};     // not empty: the order has changed nothing, for this reason
  apply::SiteRecord site = {};  // without its plan
  // The rest is as the answering member sees it.
  std::string repository = {};
  apply::SiteBackup applied = {};
  int64_t now_seconds = 0;
  std::string failure = {};  // why the present order does not get on, or else of its last pass
  std::string witness = {};  // a name
};
void Fields(auto& io, Is<SiteState> auto& v) {
  io(v.refusal, v.repository, v.applied, v.now_seconds, v.failure, v.witness, v.site);
}

// What a `follow` would find.
struct Trial {
  uint64_t id = 0;  // random; the caller repeats the call while the outcome is pending
  std::map<std::string, std::string> settings;  // in place of the cluster's
  uint64_t wanted_source = 0;
};
void Fields(auto& io, Is<Trial> auto& v) {
  io(codec::Fixed(v.id), v.settings, codec::Fixed(v.wanted_source));
}

struct TrialOutcome {
  bool pending = false;
  Status refusal = {};  // NotFound: the followed site may only need a moment
  uint64_t source = 0;
  std::vector<uint64_t> others = {};  // clusters that have backups there too
};
void Fields(auto& io, Is<TrialOutcome> auto& v) {
  io(v.pending, v.refusal, codec::Fixed(v.source), v.others);
}

inline audit::Details DescribeSiteOrder(const SiteOrder& order, const SiteState* state) {
  constexpr const char* kVerbs[] = {"follow", "promote", "hand-over", "resume", "rehearse"};
  return {.request = JsonObject().Text("order", kVerbs[static_cast<size_t>(order.kind)]).End(),
          .error = state != nullptr ? state->refusal : ""};
}

inline constexpr frontend::Call<frontend::Empty, SiteState> kGetSiteCall{
    "/cairnpb.Site/Get", frontend::Permission::kRoot, frontend::OnlyReads};
inline constexpr frontend::Call<Trial, TrialOutcome> kTryToFollowCall{
    "/cairnpb.Site/Try", frontend::Permission::kRoot, frontend::OnlyReads};
// It may be repeated. The members then do the work, whatever the caller does.
inline constexpr frontend::Call<SiteOrder, SiteState> kOrderSiteCall{
    "/cairnpb.Site/Obey", frontend::Permission::kRoot, DescribeSiteOrder};
// It is always refused. The command of 0.5.0 would report a promotion that has given up as a success.
inline constexpr frontend::Call<SiteOrder, SiteState> kOldOrderSiteCall{
    "/cairnpb.Site/Order", frontend::Permission::kRoot, DescribeSiteOrder};

}  // namespace cairn::standby

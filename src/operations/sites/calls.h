// The calls behind `cairn standby`.
#pragma once

#include <cstdint>
#include <string>

#include "src/base/json.h"
#include "src/cluster/apply/site.h"
#include "src/services/frontend/call.h"

namespace cairn::standby {

struct SiteOrder {
  enum class Kind : uint8_t { kFollow, kPromote, kHandOver, kResume };

  Kind kind = Kind::kFollow;
  // As the fields of apply::SiteRecord.
  uint64_t wanted_source = 0;
  bool only_planned = false;
  std::string wanted_backup = {};
};
void Fields(auto& io, Is<SiteOrder> auto& v) {
  io(v.kind, codec::Fixed(v.wanted_source), v.only_planned, v.wanted_backup);
  io.Check(v.kind <= SiteOrder::Kind::kResume);
}

// The record after the order, which is `site` itself if there is nothing to do. FailedPrecondition
// says why the cluster cannot obey.
Result<apply::SiteRecord> Obey(const apply::SiteRecord& site, const SiteOrder& order,
                               uint64_t next_identity);

struct SiteState {
  std::string refusal;     // not empty: the order has changed nothing, for this reason
  apply::SiteRecord site;  // without its plan
  // The rest is as the answering member sees it.
  std::string repository;
  apply::SiteBackup applied;
  int64_t now_seconds = 0;
  std::string failure;  // of its last attempt
  std::string witness;  // a name
};
void Fields(auto& io, Is<SiteState> auto& v) {
  io(v.refusal, v.repository, v.applied, v.now_seconds, v.failure, v.witness, v.site);
}

inline audit::Details DescribeSiteOrder(const SiteOrder& order, const SiteState* state) {
  constexpr const char* kVerbs[] = {"follow", "promote", "hand-over", "resume"};
  return {.request = JsonObject().Text("order", kVerbs[static_cast<size_t>(order.kind)]).End(),
          .error = state != nullptr ? state->refusal : ""};
}

inline constexpr frontend::Call<frontend::Empty, SiteState> kGetSiteCall{
    "/cairnpb.Site/Get", frontend::Permission::kRoot, frontend::OnlyReads};
// It may be repeated. The members then do the work, whatever the caller does.
inline constexpr frontend::Call<SiteOrder, SiteState> kOrderSiteCall{
    "/cairnpb.Site/Order", frontend::Permission::kRoot, DescribeSiteOrder};

}  // namespace cairn::standby

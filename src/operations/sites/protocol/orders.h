// How an operator's order changes the site's record. The members then do the work (machine.h).
#pragma once

#include <cstdint>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/apply/site.h"

namespace cairn::standby {

struct SiteOrder {
  enum class Kind : uint8_t { kFollow, kPromote, kHandOver, kResume, kRehearse };

  Kind kind = Kind::kFollow;
  // As the fields of apply::SiteRecord.
  uint64_t wanted_source = 0;
  bool only_planned = false;
  std::string wanted_backup = {};
  std::vector<uint64_t> passed_over = {};
};
void Fields(auto& io, Is<SiteOrder> auto& v) {
  io(v.kind, codec::Fixed(v.wanted_source), v.only_planned, v.wanted_backup);
  io.Tail(!v.passed_over.empty(), v.passed_over);
  io.Check(v.kind <= SiteOrder::Kind::kRehearse);
}

// The record after the order, which is `site` itself if there is nothing to do. So an order may be
// repeated. FailedPrecondition says why the cluster cannot obey.
Result<apply::SiteRecord> Obey(const apply::SiteRecord& site, const SiteOrder& order,
                               uint64_t next_identity);

// The next record, without all that a promotion or a rehearsal has chosen and proven.
apply::SiteRecord WithoutCandidate(apply::SiteRecord site);
// The next record of a standby whose promotion or rehearsal ends without a takeover.
apply::SiteRecord BackToStandby(const apply::SiteRecord& site, std::string refusal);

}  // namespace cairn::standby

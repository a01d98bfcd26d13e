// The invariants of sites that share a repository. `./x model` and `./x sim --sites` see what really
// happens, and ask these functions. Each returns what is broken, or null.
//
// 1. Of two sites that both reach the repository, at most one takes writes after kLongestOverlap. A
//    planned switch never has two.
// 2. A planned switch loses nothing that was acknowledged, including the closed files of mounts.
// 3. No step that cannot be taken back comes before its conditions are proven: records, bytes, keys and
//    majorities. Until then, `resume` works.
// 4. A recovered standby stays a standby. A standby names the newer backups of another identity, and
//    never switches to them by itself.
#pragma once

#include <cstdint>

#include "src/cluster/apply/site.h"
#include "src/env/time.h"

namespace cairn::standby {

// Each member of a site that takes writes looks for a takeover at least this often.
inline constexpr env::Duration kLongestBetweenLooks = env::seconds(15);
// From a takeover until the old site takes no write, if that reaches the repository and has majorities.
inline constexpr env::Duration kLongestOverlap = kLongestBetweenLooks + env::seconds(5);
// A forced promotion serves no backup that is more than this older than the followed site's newest.
inline constexpr int64_t kLongestPassOverSeconds = 60;

// A site that acknowledges a write.
struct Writer {
  bool follows = false;        // it is a standby, or was one when it was recovered
  bool has_switched = false;   // a standby has taken its hand-over
  env::Duration overlap = {};  // for which it could have seen that another has taken over
};

inline const char* BrokenBy(const Writer& writer) {
  if (writer.follows) return "4: a standby takes writes";
  if (writer.has_switched) return "1: both sites of a planned switch take writes";
  if (writer.overlap > kLongestOverlap) return "1: a site takes writes long after a takeover";
  return nullptr;
}

// A standby at its point of no return.
struct Takeover {
  bool planned = false;  // it will say that the other site had handed over
  bool names_lacks = false;
  bool chosen = false;  // the operator has named the backup
  bool has_all_acknowledged = true;
  bool has_majorities = true;  // of each store, with the backup's records
  bool has_bytes = true;
  bool has_key = true;
  bool passes_over_rival = false;
};

inline const char* BrokenBy(const Takeover& takeover) {
  if (takeover.planned && !takeover.has_all_acknowledged)
    return "2: a planned switch loses a write";
  if (!takeover.has_majorities) return "3: a standby takes over without a majority of a store";
  const bool excused = takeover.names_lacks && (!takeover.planned || takeover.chosen);
  if (!takeover.has_bytes && !excused) return "3: a standby takes over without some bytes";
  if (!takeover.has_key && !excused) return "3: a standby takes over without the master key";
  if (takeover.passes_over_rival && !takeover.chosen)
    return "4: a standby silently passes over the newer backups of another identity";
  return nullptr;
}

// A change of the record that the first group has applied.
inline const char* BrokenBy(const apply::SiteRecord& before, const apply::SiteRecord& after) {
  using apply::SiteRole;
  const bool resumes = before.role != SiteRole::kActive && after.role == SiteRole::kActive;
  if (resumes && (before.replaces_data || before.successor != 0))
    return "1: a site that has given its data or its place up takes writes again";
  if (after.role == SiteRole::kHandingOver && after.backup.number == 0 && after.order != 0 &&
      !after.revocable)
    return "3: a hand-over without a last backup needs the repository to resume";
  if (after.revocable && (after.is_final || after.phase == apply::SitePhase::kClaim ||
                          (after.role == SiteRole::kHandingOver && after.backup.number != 0)))
    return "1: an order that another site may know of can be taken back alone";
  if (before.is_final && (!after.is_final || after.backup != before.backup))
    return "3: a promotion changes its backup after the takeover";
  if (!before.plan.empty() && after.plan != before.plan) return "3: a plan changes";
  if (before.source != 0 && after.source != 0 && after.source != before.source)
    return "4: a standby changes its source by itself";
  return nullptr;
}

}  // namespace cairn::standby

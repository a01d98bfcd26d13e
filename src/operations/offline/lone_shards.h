// What `cairn recover` does with a sharded store whose groups may disagree. It makes new groups from
// one common revision (docs/internals/sharding.md#recovery).
#pragma once

#include <map>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/placement/store_map.h"
#include "src/env/routine.h"
#include "src/operations/offline/offline.h"

namespace cairn::offline {

// The end of an error's message.
inline constexpr std::string_view kCorrectOrSkip =
    "; nothing was changed. Correct that and try again, or let the other stores go on first with "
    "`cairn recover --skip-sharded`";

struct RebuildPlan {
  struct Copy {
    LogIndex keep;  // the last entry that counts
    bool lacks_entries = false;
  };
  placement::StoreRecord root;          // the old one
  std::map<GroupId, Copy> copies = {};  // the usable ones, of the root and its shards
  // PlanRebuild sets these.
  std::string hopeless = {};  // why this member cannot give a consistent whole; then no more is set
  uint64_t room = 0;          // the bytes that it needs on the disk, roughly
  std::vector<placement::StoreRecord> records = {};  // of the new groups
  std::string told = {};                             // whole lines for people
};

// The new groups begin with `first`. Changes nothing. After an error, another try may succeed.
Status PlanRebuild(env::Env env, const OfflineFolder& folder, const Inspection& found,
                   GroupId first, RebuildPlan* plan);

// The highest revision in the copies of `plan`. 0: they cannot be read now. A skip then begins at the
// root's revision, so that more revisions answer as compacted.
int64_t NewestRevision(env::Env env, const OfflineFolder& folder, const Inspection& found,
                       const RebuildPlan& plan);

// Writes the seeds of the new groups, and the changes that are taken back. They count for nothing
// until a map names them. After an error they are removed. `skips`: the new roots skip by the clock.
// They have `fence`, unless that is 0.
env::Routine<Status> Rebuild(env::Env env, const OfflineFolder& folder, const Inspection& found,
                             std::span<const RebuildPlan> plans, bool skips, NodeId fence);

}  // namespace cairn::offline

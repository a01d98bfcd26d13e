// A sharded store at its cut, as new groups: their records in the map, and their first states
// (src/cluster/member/groups/group_folders.h). The old groups' files are only read.
#pragma once

#include <span>
#include <string>
#include <vector>

#include "src/cluster/member/snapshots/file_sets.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/env.h"
#include "src/env/routine.h"
#include "src/services/sharding/recovery/cut.h"
#include "src/services/sharding/reshard/gathered_records.h"

namespace cairn::sharding::recovery {

// The TTL in seconds of a lease that keys name at the cut, and that the root does not have.
inline constexpr int64_t kUnknownLeaseTtl = 60;

// The root, and then a shard for each piece, all on `self`. They get the groups from `first` on.
std::vector<placement::StoreRecord> NewRecords(const placement::StoreRecord& old_root,
                                               const Cut& cut, GroupId first, NodeId self);

class Seeds {
 public:
  // `groups` is the GroupsFolder. `skips`: the new root begins with a skip by the clock, and with
  // the alarm FENCED of `fence`, unless that is 0.
  Seeds(env::Env env, member::FilesKind kind, std::string groups, bool skips, NodeId fence);

  // Writes the keys, over what an earlier try has left. It blocks. `records` are the NewRecords.
  Status Begin(const KeptRoot& root, const Cut& cut,
               std::span<const placement::StoreRecord> records);
  // Makes the seeds whole and durable. It needs none of the old copies.
  env::Routine<Status> Finish();

 private:
  struct Seed {
    std::string folder;
    reshard::GatheredRecords records = {};
    etcd::restore::LeasedKeys leased_keys = {};
    NodeId fence = {};
  };

  // A root has no piece.
  Status WriteKeys(const Cut& cut, const Cut::Piece* piece, Seed* seed);
  env::Routine<Status> Finish(const Seed& seed);

  const env::Env env_;
  const member::FilesKind kind_;
  const std::string groups_;
  const bool skips_;
  const NodeId fence_;
  std::vector<Seed> seeds_;
};

}  // namespace cairn::sharding::recovery

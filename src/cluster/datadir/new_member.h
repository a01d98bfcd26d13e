// What `cairn restore` and `cairn migrate` share. Both make a member whose cluster begins with data,
// with a FolderWriter. All members of that cluster begin with the same state, after the same entry.
#pragma once

#include <cstdint>
#include <string>
#include <string_view>

#include "src/cluster/datadir/folder.h"
#include "src/cluster/datadir/identity.h"

namespace cairn::datadir {

struct RestoreOptions {
  std::string backup;  // path
  bool check_hash = true;
  uint64_t bump_revision = 0;  // the revision rises by this much, and counts as compacted
  // The member's identity, as at a first start. `complete` and `log` are set here.
  datadir::Identity identity;
  // Must not hold a member. The files are created here, so `files` must allow that.
  OfflineFolder folder;
  bool skips =
      false;  // stores with fencing tokens are marked for a skip (src/cluster/apply/skip.h)
  // For a backup of etcd: `identity` has the final id, which the caller has derived from the data.
  bool keeps_cluster_id = false;
};

// The id of a cluster that would have the id `empty` without data. `origin` is any text that identifies
// its first state. So members with other data, or with none, cannot pass for its members.
ClusterId ClusterWithData(ClusterId empty, std::string_view origin);

struct MadeMember {
  std::string data_dir;
  Identity identity;
};
// Describes the member and its place, for people.
std::string DescribePlace(const MadeMember& member);
// What to do after a restore. The member called `witness` needs none.
std::string NextSteps(const Identity& identity, const std::string& witness = "");

}  // namespace cairn::datadir

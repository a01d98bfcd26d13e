// The last step of a promotion: a stopped member exchanges its stores and its log for the staged
// stores (docs/internals/standby.md#a-promotion).
//
// The result is what a restore gives, but the cluster keeps its id, members, certificates, tokens and
// disks. A new identity keeps members that have switched apart from those that have not.
#pragma once

#include <cstdint>
#include <map>
#include <string>

#include "src/base/fields.h"
#include "src/cluster/datadir/folder.h"
#include "src/env/env.h"
#include "src/env/routine.h"

namespace cairn::standby {

// All members make the same state of this and of their stages.
struct SwitchPlan {
  Term term;
  // The followed site has written nothing since the backup. Otherwise each of the `takeovers` since
  // then may have, and revisions must skip all that clients have seen there.
  bool planned = false;
  uint64_t takeovers = 0;
  std::string map;                             // a placement::StoreMap
  std::map<std::string, std::string> records;  // of the first group: those about this cluster
  // Of the sealed store `files`. The indexes of its replicas differ, so all take this one.
  uint64_t files_index = 0;
  bool skips = false;  // stores with fencing tokens skip by the clock (src/cluster/apply/skip.h)
};
void Fields(auto& io, Is<SwitchPlan> auto& v) {
  io(v.term, v.planned, v.takeovers, v.map, v.records, v.files_index);
  io.Tail(v.skips, v.skips);
}

// The stage is complete, and must not change any more. `plan` is an encoded SwitchPlan.
Status WritePlan(env::FileSystem& files, const std::string& stage, const std::string& plan);
bool HasPlan(env::FileSystem& files, const std::string& stage);
// The member's next start makes the switch. Without a plan, it gives up its stores, and copies the
// new ones from the other members.
Status OrderSwitch(env::FileSystem& files, const std::string& stage, uint64_t identity);
bool IsSwitchOrdered(env::FileSystem& files, const std::string& data_dir);

// The caller has locked the folder. `commands` has one for each kind of store whose records may be
// older than other data. After a crash or an error, it must be repeated.
struct SwitchParts {
  env::Env env;
  const datadir::OfflineFolder& folder;
  std::map<std::string, std::string> commands;
};
env::Routine<Status> Switch(SwitchParts parts);

}  // namespace cairn::standby

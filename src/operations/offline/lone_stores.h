// What `cairn recover` does with named stores. Each usable copy becomes the only one of its store. All
// other stores stay in the map without serving, and their files stay too, until somebody removes them.
// The copies of a sharded store may disagree, so it gets new groups (lone_shards.h).
#pragma once

#include <map>
#include <optional>
#include <string>
#include <vector>

#include "src/cluster/datadir/folder_writer.h"
#include "src/cluster/placement/store_map.h"
#include "src/operations/offline/lone_shards.h"
#include "src/operations/offline/offline.h"

namespace cairn::offline {

// How the log of one group goes on.
struct LogPlan {
  LogIndex keep;          // the last entry that will count
  Term term;              // of the new cluster's first entries
  bool log_anew = false;  // the log is unusable: a new one begins after the state
  // The log has lost entries that the state covers: it is cut at the state's index.
  bool cut = false;
};
// `found` has a point.
LogPlan PlanLog(const GroupInspection& found);
// For the first entries of the new cluster.
datadir::LogStart StartLog(GroupId group, const GroupInspection& found, const LogPlan& plan,
                           NodeId self);

struct StoresPlan {
  member::Catalog catalog;  // the new one; its map has the version 0 if there never were stores
  std::map<GroupId, LogPlan> kept;
  std::vector<RebuildPlan> rebuilt;
  // What interrupted runs have left: seeds that no map names, and empty copies in the way of seeds.
  std::vector<std::string> unused_seeds;
  std::vector<GroupId> empty_copies;
  // For people: the lines about sharded stores that go on, that wait for a later run, and the rest.
  std::string sharded_kept, sharded_waiting, sharded_lost;
  // By kind: a command that such a store applies before any new one. The caller may set this.
  std::map<std::string, std::string> commands;
  // The caller may set this to the clock's nanoseconds. Stores with fencing tokens then skip.
  std::optional<int64_t> skips_at;
  // A copy may lag behind the first group, and must not take a write until it hears of this. 0: none.
  NodeId fence;
  std::map<GroupId, int64_t> newest;  // of each root that is kept: its store's highest revision

  std::vector<std::string> KeptKinds() const;
  // What a kept group, or the first one, applies before any new command.
  std::vector<std::string> CommandsFor(GroupId group) const;
};

// `applied` is the map in the default store's state, after all but `unapplied` of the entries that are
// kept. FailedPrecondition: there are files of a store that no map names. `skip_sharded`: no store
// is written anew now.
Result<StoresPlan> PlanStores(env::Env env, const OfflineFolder& folder,
                              const placement::StoreMap& applied, uint64_t unapplied,
                              bool skip_sharded, Inspection* found);
// Call it before anything is written.
Status RemoveLeftovers(env::FileSystem& files, const OfflineFolder& folder, const StoresPlan& plan);
// For people.
std::string Describe(const StoresPlan& plan, const Inspection& found);
// They give each kept copy a configuration with this member alone.
std::vector<datadir::LogStart> LogsOfStores(const StoresPlan& plan, const Inspection& found);

}  // namespace cairn::offline

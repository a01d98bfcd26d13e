// StoreAdmin: changes the map of stores. Any member can do that. The caller checks permissions.
//
// Each loop has its own, which asks the first group's loop. Each `done` runs once, by about the
// deadline, and never inside the call. After Ok, HostView::stores() shows the change. The messages of
// errors are meant for users. Besides those of Replica::Propose there are:
//
//   InvalidArgument     a bad name, kind or member
//   AlreadyExists, NotFound, ResourceExhausted (too many stores)
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "src/cluster/placement/map_commands.h"
#include "src/cluster/placement/store_map.h"
#include "src/env/executor.h"

namespace cairn::member {

class HostView;
class MapFollower;
struct HostOptions;

// Where the copies of a store should be.
struct Where {
  std::vector<NodeId> members = {};             // empty: the cluster chooses, and `copies` counts
  uint32_t copies = placement::kDefaultCopies;  // or placement::kEverywhere
};

struct NewStore {
  std::string name;
  std::string kind = std::string(placement::kEtcdKind);
  Where where = {};
  int64_t quota_bytes = 0;  // as in StoreRecord
  // Not 0: the store begins on this member alone, with the state in SeedFolder(..., seed)
  // (group_folders.h). The caller should move it to `where`. If that never happens, the controller
  // still gives it as many copies.
  uint64_t seed = 0;
  // For a shard: its root. The name must then be a placement::ShardName.
  GroupId owner = {};
  std::string origin = {};  // as in StoreRecord
  uint32_t shards = 0;      // for a root: this many are made with it, each placed by `where`
  // With a seed: the group of the plain store whose state it replaces. See placement::Reseed.
  GroupId replaces = {};
};

class StoreAdmin {
 public:
  // Gets the store's record as the command left it.
  using Done = absl::AnyInvocable<void(Result<placement::StoreRecord>)>;

  // All outlive it. `map` and `reachable` are used on the first group's loop.
  StoreAdmin(HostView& host, const HostOptions& options, MapFollower& map,
             std::function<bool(NodeId)> reachable);

  // The copies open and elect a leader shortly after `done`.
  void Create(NewStore store, env::Time deadline, Done done);
  // Each member deletes its copy when it learns of this. A root takes its shards with it.
  void Remove(std::string name, env::Time deadline, Done done);
  // For callers that mean exactly this group. A name may be given to another store meanwhile.
  void Remove(GroupId group, env::Time deadline, Done done);
  // Begins a move, or gives a running one another goal. It has ended when the record is no longer
  // moving().
  void Move(std::string name, Where where, env::Time deadline, Done done);
  void SetQuota(std::string name, int64_t bytes, env::Time deadline, Done done);
  void SetBalanced(std::string name, bool on, env::Time deadline, Done done);
  void SetPort(std::string name, uint16_t port, env::Time deadline, Done done);
  // A plain store gets a root, which then adopts it as its only shard.
  void MakeSharded(std::string name, env::Time deadline, Done done);
  // For the steps of a move, which need no fresh map.
  void Propose(placement::MapCommand command, env::Time deadline, Done done);
  // New copies then go to different zones. Null ends that. Only on the first group's loop.
  void SetZones(std::function<std::string(NodeId)> zone_of);
  // Ok: the view's stores(), cluster() and users() show all changes that any member acknowledged before
  // this call. Use it before a list of stores, and before telling a client that a store is unknown.
  void Refresh(env::Time deadline, absl::AnyInvocable<void(const Status&)> done);

 private:
  using MakeCommand = absl::AnyInvocable<Result<placement::MapCommand>()>;
  using MakeChange =
      absl::AnyInvocable<Result<placement::MapCommand>(const placement::StoreRecord&)>;
  void Submit(env::Time deadline, Done done, MakeCommand make);
  void Change(std::string name, env::Time deadline, Done done, MakeChange make);
  Result<placement::MapCommand> CommandFor(const NewStore& store) const;
  placement::Placement Place(const Where& where, const std::vector<NodeId>& present) const;

  env::Executor &home_, &first_;
  const HostOptions& options_;
  MapFollower& map_;
  const std::function<bool(NodeId)> reachable_;
};

}  // namespace cairn::member

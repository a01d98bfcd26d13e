// MapFollower: this member's link to the map of stores. It follows the first group's state, and
// makes each newer map durable in the catalog before anybody here acts on it. It outlives the first
// group's closings, and lives on that group's loop.
//
// Each `done` runs once, and never inside the call.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/member/groups/catalog.h"
#include "src/cluster/member/member_log.h"
#include "src/cluster/member/member_options.h"
#include "src/cluster/placement/map_commands.h"
#include "src/env/env.h"
#include "src/env/timer.h"

namespace cairn::member {

class GroupMember;

class MapFollower {
 public:
  using Done = absl::AnyInvocable<void(const Status&)>;
  using Changed = absl::AnyInvocable<void(Result<placement::StoreRecord>)>;
  using ConnectedSince = std::function<std::optional<env::Time>(NodeId)>;

  // `options` outlives it, and the tasks of `env` end with it. `on_change` runs when catalog() has changed.
  MapFollower(env::Env env, const MemberOptions& options, ConnectedSince connected_since,
              std::function<void()> on_change);
  // Reads the catalog. Call it before the first group can end the rejoin request of `log`.
  Status Load(const MemberLog& log);

  // Null: the first group closes.
  void Follow(GroupMember* first);
  // Null unless it is open and works.
  GroupMember* first() const;
  // A voter has just connected, and will soon have published its versions. A store that is made
  // before that gets no copy on it. first() must not be null.
  bool AwaitsVoter() const;

  const placement::StoreMap& map() const { return catalog_.map; }
  // As placement::ZoneOf, for all who choose members. It may be empty.
  std::function<std::string(NodeId)>& zone_of() { return zone_of_; }
  const Catalog& catalog() const { return catalog_; }
  // A leader has readmitted the copy. `done` runs when that is durable.
  void EndRejoin(GroupId group, env::Task done);

  // Ok: map() shows all changes that any member acknowledged before this call.
  void Refresh(env::Time deadline, Done done);
  // Ok: map() shows this change. Errors are those of the command and of Replica::Propose.
  void Propose(const placement::MapCommand& command, env::Time deadline, Changed done);

 private:
  struct Waiter {
    Waiter(env::Executor& executor, uint64_t awaited, Done then)
        : version(awaited), done(std::move(then)), timer(executor) {}

    const uint64_t version;
    Done done;
    env::Timer timer;
  };

  uint64_t AppliedVersion() const;
  void Confirm();
  void MaybeWrite();
  void Advance(Catalog* catalog) const;
  void OnWritten(Catalog catalog, size_t ended_rejoins);
  void AwaitApplied(env::Time deadline, Done done);

  env::Executor& executor_;
  env::FileSystem& files_;
  const MemberOptions& options_;
  const std::string folder_;
  const ConnectedSince connected_since_;
  const std::function<void()> on_change_;
  std::function<std::string(NodeId)> zone_of_;
  GroupMember* first_ = nullptr;
  Catalog catalog_;         // as the disk holds it
  bool confirmed_ = false;  // the first group's map is newer than any that the catalog has lost
  bool confirming_ = false;
  bool writing_ = false;  // or waiting to try again
  std::vector<std::pair<GroupId, env::Task>> ended_rejoins_;
  std::list<Waiter> waiters_;
  env::TurnTask write_;
  std::unique_ptr<env::Worker> worker_;  // made for the first write
};

}  // namespace cairn::member

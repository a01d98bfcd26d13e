#include "src/cluster/member/groups/store_admin.h"

#include <algorithm>
#include <memory>
#include <utility>
#include <variant>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/member/group_member.h"
#include "src/cluster/member/groups/map_follower.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/placement/limits.h"
#include "src/cluster/placement/planner.h"
#include "src/replication/replica/errors.h"

namespace cairn::member {
namespace {

using placement::kMaxStores;

// For a planned front end. Once a user has a name, it can no longer be reserved.
constexpr std::string_view kFilesStore = "files";

constexpr env::Duration kPublishPoll = env::milliseconds(10);

Status TooManyStores() {
  return {StatusCode::kResourceExhausted, "a cluster can have at most " +
                                              std::to_string(kMaxStores) +
                                              " named stores; each shard counts as one"};
}

Status TooManyPorts() {
  return {StatusCode::kResourceExhausted,
          "at most " + std::to_string(placement::kMaxStorePorts) +
              " stores can have a port; give the others host names, with --store-domain"};
}

uint32_t CopiesOf(const Where& where, const placement::Placement& chosen) {
  return where.members.empty() ? where.copies : static_cast<uint32_t>(chosen.members.size());
}

// Users name the stores of these kinds, so the kinds reserve no names.
bool IsForNamedStores(std::string_view kind) {
  return placement::HasEtcdApi(kind) || kind == placement::kShardedKind ||
         kind == placement::kShardKind;
}

placement::Placement PlaceWith(placement::Planner& planner, const Where& where,
                               const std::vector<NodeId>& present) {
  return where.members.empty() ? planner.Choose(where.copies, present)
                               : planner.Exactly(where.members);
}

void RequireName(const std::string& name, placement::MapCommand& command) {
  std::visit(
      [&]<class Command>(Command& change) {
        if constexpr (placement::NamedChange<Command>) change.if_named = name;
      },
      command);
}

}  // namespace

using placement::MapCommand;
using placement::StoreRecord;

StoreAdmin::StoreAdmin(HostView& host, const HostOptions& options, MapFollower& map,
                       std::function<bool(NodeId)> reachable)
    : home_(host.executor()),
      first_(host.first().executor()),
      options_(options),
      map_(map),
      reachable_(std::move(reachable)) {}

void StoreAdmin::SetZones(std::function<std::string(NodeId)> zone_of) {
  first_.AssertCurrent();
  map_.zone_of() = std::move(zone_of);
}

void StoreAdmin::Refresh(env::Time deadline, absl::AnyInvocable<void(const Status&)> done) {
  const auto refresh = [this, deadline](const env::Reply<Status>& back) {
    map_.Refresh(deadline, back);
  };
  env::Ask<Status>(home_, first_, refresh, std::move(done));
}

void StoreAdmin::Propose(MapCommand command, env::Time deadline, Done done) {
  auto propose = [this, deadline,
                  change = std::move(command)](const env::Reply<Result<StoreRecord>>& back) {
    map_.Propose(change, deadline, back);
  };
  env::Ask<Result<StoreRecord>>(home_, first_, std::move(propose), std::move(done));
}

void StoreAdmin::Create(NewStore store, env::Time deadline, Done done) {
  const auto waits = std::make_shared<bool>(false);
  auto make = [this, store, waits]() -> Result<MapCommand> {
    *waits = store.where.members.empty() && map_.AwaitsVoter();
    if (!*waits) return CommandFor(store);
    return Status(StatusCode::kUnavailable, "a member has not finished joining; try again");
  };
  Done repeat = [this, kept = std::move(store), deadline, waits,
                 then = std::move(done)](Result<StoreRecord> record) mutable {
    const env::Time again = home_.Now() + kPublishPoll;
    if (!*waits || again >= deadline) return then(std::move(record));
    home_.Schedule(again,
                   [this, same = std::move(kept), deadline, last = std::move(then)]() mutable {
                     Create(std::move(same), deadline, std::move(last));
                   });
  };
  Submit(deadline, std::move(repeat), std::move(make));
}

Result<MapCommand> StoreAdmin::CommandFor(const NewStore& store) const {
  if (!options_.kinds.contains(store.kind)) {
    return Invalid("there is no kind of store called " + Quoted(store.kind));
  }
  const bool reserved = options_.kinds.contains(store.name) || store.name == kFilesStore;
  if (reserved && store.name != store.kind && !IsForNamedStores(store.name)) {
    return Invalid("the name " + Quoted(store.name) + " is reserved for that front end's store");
  }
  if (map_.map().all().size() + store.shards >= kMaxStores &&
      map_.map().Find(store.name) == nullptr) {
    return TooManyStores();
  }
  GroupMember& group = *map_.first();
  for (const NodeId id : store.where.members) {
    // Its copy would ask to rejoin, and a new group may have no majority without it.
    if (group.cluster().Find(id) && !group.versions().HasPublished(id)) {
      return Status(
          StatusCode::kUnavailable,
          "member " + log::Hex(id.value) + " has not finished joining the cluster; try again");
    }
  }
  placement::Planner planner(map_.map(), group.cluster(), group.versions(), reachable_,
                             first_.random(), map_.zone_of());
  std::vector<placement::Placement> shards(store.shards);
  for (placement::Placement& shard : shards) shard = PlaceWith(planner, store.where, {});
  const placement::Placement wanted = PlaceWith(planner, store.where, {});
  const placement::Placement first = store.seed == 0 ? wanted : planner.Exactly({options_.self});
  if (store.replaces != GroupId()) {
    if (Status s = group.versions().Check(placement::kPortsAndReseeding); !s.ok()) return s;
    return MapCommand(placement::Reseed{store.replaces, first, store.seed});
  }
  return MapCommand(placement::Create{store.name, store.kind, first, CopiesOf(store.where, wanted),
                                      store.quota_bytes, store.seed, store.owner, store.origin,
                                      std::move(shards)});
}

void StoreAdmin::Remove(std::string name, env::Time deadline, Done done) {
  Change(std::move(name), deadline, std::move(done),
         [](const StoreRecord& store) { return MapCommand(placement::Remove{store.group}); });
}

void StoreAdmin::Remove(GroupId group, env::Time deadline, Done done) {
  Submit(deadline, std::move(done), [group] { return MapCommand(placement::Remove{group}); });
}

void StoreAdmin::Move(std::string name, Where where, env::Time deadline, Done done) {
  Change(std::move(name), deadline, std::move(done),
         [this, where = std::move(where)](const StoreRecord& store) -> Result<MapCommand> {
           const placement::Placement wanted = Place(where, store.wanted.members);
           if (store.kind != kFilesStore)
             return MapCommand(placement::Move{store.group, 0, wanted, CopiesOf(where, wanted)});
           const Where all{.copies = placement::kEverywhere};
           if (!std::ranges::includes(wanted.members, Place(all, store.wanted.members).members)) {
             return Invalid(
                 "the store `files` must be on all members: S3, mounts and disks work only on "
                 "those that have it");
           }
           return MapCommand(placement::Move{store.group, 0, wanted, placement::kEverywhere});
         });
}

void StoreAdmin::SetQuota(std::string name, int64_t bytes, env::Time deadline, Done done) {
  Change(std::move(name), deadline, std::move(done), [bytes](const StoreRecord& store) {
    return MapCommand(placement::SetQuota{store.group, bytes});
  });
}

void StoreAdmin::SetBalanced(std::string name, bool on, env::Time deadline, Done done) {
  Change(std::move(name), deadline, std::move(done), [on](const StoreRecord& store) {
    return MapCommand(placement::SetBalanced{store.group, on});
  });
}

void StoreAdmin::SetPort(std::string name, uint16_t port, env::Time deadline, Done done) {
  Change(std::move(name), deadline, std::move(done),
         [this, port](const StoreRecord& store) -> Result<MapCommand> {
           Status known = map_.first()->versions().Check(placement::kPortsAndReseeding);
           if (!known.ok()) return known;
           const auto has_port = [](const auto& each) { return each.second.port != 0; };
           const auto ports =
               static_cast<size_t>(std::ranges::count_if(map_.map().all(), has_port));
           if (port != 0 && store.port == 0 && ports >= placement::kMaxStorePorts)
             return TooManyPorts();
           return MapCommand(placement::SetPort{store.group, port});
         });
}

void StoreAdmin::MakeSharded(std::string name, env::Time deadline, Done done) {
  Change(std::move(name), deadline, std::move(done),
         [this](const StoreRecord& store) -> Result<MapCommand> {
           if (map_.map().all().size() >= kMaxStores) return TooManyStores();
           return MapCommand(placement::MakeSharded{store.group});
         });
}

// The command is made on the first group's loop, from a fresh map and fresh members.
void StoreAdmin::Submit(env::Time deadline, Done done, MakeCommand make) {
  auto submit = [this, deadline,
                 kept = std::move(make)](const env::Reply<Result<StoreRecord>>& back) mutable {
    map_.Refresh(deadline,
                 [this, deadline, back, maker = std::move(kept)](const Status& fresh) mutable {
                   if (!fresh.ok()) return back(fresh);
                   if (map_.first() == nullptr) return back(replica::ServerStopped());
                   const Result<MapCommand> command = maker();
                   if (!command.ok()) return back(command.status());
                   map_.Propose(*command, deadline, back);
                 });
  };
  env::Ask<Result<StoreRecord>>(home_, first_, std::move(submit), std::move(done));
}

// The store may become a shard before the command is applied. The reply then has the shard's name,
// and the change is repeated for the new root.
void StoreAdmin::Change(std::string name, env::Time deadline, Done done, MakeChange make) {
  const auto shared = std::make_shared<MakeChange>(std::move(make));
  Done applied = [this, name, deadline, shared,
                  done = std::move(done)](Result<StoreRecord> record) mutable {
    if (!record.ok() || record->name == name) return done(std::move(record));
    Change(std::move(name), deadline, std::move(done), std::move(*shared));
  };
  Submit(
      deadline, std::move(applied), [this, name = std::move(name), shared]() -> Result<MapCommand> {
        if (name == placement::kDefaultStore) {
          return Invalid(
              "the default store is always on all members, and --quota-backend-bytes is its quota");
        }
        const StoreRecord* const store = map_.map().Find(name);
        if (store == nullptr)
          return Status(StatusCode::kNotFound, "there is no store " + Quoted(name));
        Result<MapCommand> command = (*shared)(*store);
        if (command.ok()) RequireName(name, *command);
        return command;
      });
}

placement::Placement StoreAdmin::Place(const Where& where,
                                       const std::vector<NodeId>& present) const {
  GroupMember& first = *map_.first();
  placement::Planner planner(map_.map(), first.cluster(), first.versions(), reachable_,
                             first_.random(), map_.zone_of());
  return PlaceWith(planner, where, present);
}

}  // namespace cairn::member

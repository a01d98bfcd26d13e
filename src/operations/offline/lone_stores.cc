#include "src/operations/offline/lone_stores.h"

#include <algorithm>
#include <optional>
#include <set>
#include <utility>

#include "src/cluster/apply/skip.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/offline/skipping.h"
#include "src/services/sharding/state/conversion.h"
#include "src/store/alarm/alarms.h"

namespace cairn::offline {
namespace {

bool Holds(const raft::LogShape& log, raft::EntryId id) {
  return id.index >= log.base.index && id.index <= log.last && EntryAt(log, id.index) == id;
}

GroupId RootOf(const placement::StoreRecord& store) {
  return store.is_shard() ? store.owner : store.group;
}

bool IsOfShardedStore(const placement::StoreRecord& store) {
  return store.is_shard() || store.kind == placement::kShardedKind;
}

// How the log of this member's copy could go on. No value: there is no usable copy.
std::optional<LogPlan> PlanCopy(const placement::StoreRecord& store, Inspection* found) {
  const auto at = found->copies.find(store.group);
  if (at == found->copies.end()) return std::nullopt;
  CopyInspection& copy = at->second;
  // A copy that has received nothing must not pass for an empty store.
  if (copy.usable() == LogIndex()) return std::nullopt;
  if (!copy.store.ok()) {
    if (!copy.log_holds_all() || store.seed != 0) return std::nullopt;
    copy.point.emplace();  // it is rebuilt from the log
  }
  return PlanLog(copy);
}

// What cannot be looked at counts as empty.
uint64_t BytesIn(env::FileSystem& files, const std::string& folder) {
  uint64_t bytes = 0;
  for (std::vector<std::string> paths = {folder}; !paths.empty();) {
    const std::string path = std::move(paths.back());
    paths.pop_back();
    if (const auto names = files.List(path); names.ok()) {
      for (const std::string& name : *names) paths.emplace_back(path).append("/").append(name);
    } else if (const auto file = files.Open(path, env::OpenMode::kRead); file.ok()) {
      const auto size = (*file)->Size();
      if (size.ok()) bytes += *size;
    }
  }
  return bytes;
}

// The seeds of a recovery that never replaced the map. Those of `cairn store` have odd numbers.
std::vector<std::string> UnusedSeeds(env::FileSystem& files, const std::string& groups,
                                     GroupId last_group) {
  std::vector<std::string> unused;
  const auto folders = member::FindGroupFolders(files, groups);
  if (!folders.ok()) return unused;
  for (const uint64_t seed : folders->seeds) {
    if (seed % 2 == 0 && seed / 2 > last_group.value)
      unused.push_back(member::SeedFolder(groups, seed));
  }
  return unused;
}

// Plans the sharded stores, which stand or fall with all of their groups.
class ShardedPlanner {
 public:
  ShardedPlanner(env::Env env, const OfflineFolder& folder, const placement::StoreMap& map,
                 GroupId last_group, Inspection* found, StoresPlan* plan)
      : env_(env),
        folder_(folder),
        map_(map),
        found_(found),
        plan_(plan),
        last_group_(last_group) {}

  Status Plan(const placement::StoreRecord& root, bool skip) {
    RebuildPlan rebuild{root};
    if (FindCopies(&rebuild)) {
      Keep(root);
      plan_->newest[root.group] = NewestRevision(env_, folder_, *found_, rebuild);
      return OkStatus();
    }
    if (skip) {
      // The other stores must be able to go on.
      if (!Postpone(rebuild, "--skip-sharded was given").ok())
        plan_->sharded_lost += "  " + root.name +
                               ": its root is damaged, so --skip-sharded gives it up for good; a "
                               "run without that flag may bring it back\n";
      return OkStatus();
    }
    if (Status s = PlanRebuild(env_, folder_, *found_, GroupId(last_group_.value + 1), &rebuild);
        !s.ok()) {
      return {s.code(), "the sharded store " + root.name + " cannot be read: " + s.message() +
                            std::string(kCorrectOrSkip)};
    }
    if (!rebuild.hopeless.empty() && root.began_in() != root.group &&
        rebuild.copies.contains(root.began_in())) {
      replaced_.insert(root.group);
      plain_again_.insert(root.began_in());
      plan_->sharded_kept += "  " + root.name + ": it becomes a plain store again, because " +
                             rebuild.hopeless +
                             "\n    Writes to shards that have replaced its first one are LOST.\n";
    } else if (!rebuild.hopeless.empty()) {
      plan_->sharded_lost += "  " + root.name + ": it is sharded, and " + rebuild.hopeless +
                             "; take another survivor, or create the store from a backup\n";
    } else if (const uint64_t room = Room(); rebuild.room > room) {
      return Postpone(rebuild, "writing it anew needs about " + monitor::Size(rebuild.room) +
                                   " on the disk, and only " + monitor::Size(room) + " are free");
    } else {
      replaced_.insert(root.group);
      promised_ += rebuild.room;
      last_group_ = rebuild.records.back().group;
      plan_->sharded_kept += rebuild.told;
      plan_->rebuilt.push_back(std::move(rebuild));
    }
    return OkStatus();
  }

  // The record of any group. A first shard may become the plain store that it was.
  placement::StoreRecord RecordOf(placement::StoreRecord store) const {
    if (!plain_again_.contains(store.group)) return store;
    const placement::StoreRecord& root = *map_.Find(std::exchange(store.owner, {}));
    store.name = root.name;
    store.kind = placement::kEtcdKind;
    store.quota_bytes = root.quota_bytes;
    store.port = root.port;
    return store;
  }
  // For any group of a store that is planned.
  bool Keeps(const placement::StoreRecord& store) const { return kept_.contains(RootOf(store)); }
  bool Replaces(const placement::StoreRecord& store) const {
    return replaced_.contains(RootOf(store));
  }
  // The copy lacks nothing, and its store waits for a later run.
  bool Spares(const placement::StoreRecord& store) const { return spared_.contains(store.group); }
  GroupId last_group() const { return last_group_; }

 private:
  void Keep(const placement::StoreRecord& root) {
    kept_.insert(root.group);
    plan_->sharded_kept += "  " + root.name + ": sharded; this member has its only copies\n";
    // A start with a rejoin request makes an empty folder. The seed would then never be taken.
    for (const auto& [group, store] : map_.all()) {
      if (RootOf(store) == root.group && IsSeed(store) && HasFolder(group))
        plan_->empty_copies.push_back(group);
    }
  }

  // A rejoin request would tell the later run that the copy lacks entries, and so lower the cut.
  // But a root that can elect itself needs one, or the store takes writes that the later run drops.
  Status Postpone(const RebuildPlan& rebuild, const std::string& why) {
    const placement::StoreRecord& root = rebuild.root;
    for (const auto& [group, copy] : rebuild.copies) {
      if (!copy.lacks_entries) spared_.insert(group);
    }
    const bool may_lead = root.holders.size() < 2 || root.moving();
    // With a rejoin request, a damaged state is no longer made anew from the log.
    if (may_lead && spared_.erase(root.group) > 0 && !found_->copies.at(root.group).store.ok()) {
      return {StatusCode::kFailedPrecondition,
              "the sharded store " + root.name + " cannot wait, because its root is damaged (" +
                  why + "); correct that, and run the command again"};
    }
    plan_->sharded_waiting += "  " + root.name + ": " + why + "\n";
    return OkStatus();
  }

  // The bytes that the next store may take. A new log then needs a segment, and a short one before it.
  uint64_t Room() const {
    const auto space = env_.files.Space(folder_.data_dir + "/member");
    if (!space.ok()) return UINT64_MAX;  // the writes will tell
    uint64_t room = space->free_bytes;
    for (const std::string& seed : plan_->unused_seeds) room += BytesIn(env_.files, seed);
    return room - std::min(room, promised_ + folder_.segment_bytes / 8 * 9);
  }

  bool HasFolder(GroupId group) const { return env_.files.Exists(StoreFolder(folder_, group)); }

  // An earlier recovery has made this group, and its seed is still all that it has.
  bool IsSeed(const placement::StoreRecord& store) const {
    if (store.seed == 0 ||
        !env_.files.Exists(member::SeedFolder(GroupsFolder(folder_), store.seed)))
      return false;
    const auto at = found_->copies.find(store.group);
    if (at == found_->copies.end()) return !HasFolder(store.group);
    const CopyInspection& copy = at->second;
    // Without the log, a damaged folder may once have had anything.
    const bool known = copy.log_readable || copy.store.ok() || !HasFolder(store.group);
    return known && copy.usable() == LogIndex() && copy.shape.last == LogIndex();
  }

  // True: nobody else has copies, and these lack nothing. So they agree, as after any restart.
  bool FindCopies(RebuildPlan* rebuild) {
    bool agree = true;
    for (const auto& [group, store] : map_.all()) {
      if (RootOf(store) != rebuild->root.group) continue;
      agree = agree && store.holders == std::vector{found_->identity.self};
      const std::optional<LogPlan> log = PlanCopy(store, found_);
      if (!log) {
        agree = agree && IsSeed(store);
        continue;
      }
      const CopyInspection& copy = found_->copies.at(group);
      // The first start has taken the seed, and stopped before it began the group's log.
      const bool unbegun = store.seed != 0 && copy.log_readable && copy.shape.last == LogIndex();
      const bool lacks = found_->rejoin || copy.rejoin || (log->log_anew && !unbegun) ||
                         log->keep < copy.shape.last;
      rebuild->copies[group] = {log->keep, lacks};
      agree = agree && !lacks;
    }
    return agree;
  }

  const env::Env env_;
  const OfflineFolder& folder_;
  const placement::StoreMap& map_;
  Inspection* const found_;
  StoresPlan* const plan_;
  GroupId last_group_;
  std::set<GroupId> kept_, replaced_;  // roots
  std::set<GroupId> spared_, plain_again_;
  uint64_t promised_ = 0;  // room for the stores that are replaced
};

}  // namespace

LogPlan PlanLog(const GroupInspection& found) {
  const raft::EntryId applied = found.point->applied;
  LogPlan plan;
  plan.log_anew = !found.log_readable || !Holds(found.shape, applied);
  plan.keep = plan.log_anew ? applied.index : found.usable();
  plan.cut = !plan.log_anew && !found.lost.empty() && found.lost.front() <= applied.index;
  plan.term = std::max(found.hard_state.term, applied.term).Next();
  return plan;
}

datadir::LogStart StartLog(GroupId group, const GroupInspection& found, const LogPlan& plan,
                           NodeId self) {
  const raft::EntryId applied = found.point->applied;
  datadir::LogStart log{.group = group, .term = plan.term, .last = plan.keep, .vote = self};
  if (plan.cut) log.cut = applied;
  if (plan.log_anew && applied.index.value > 0) log.reset = applied;
  return log;
}

Result<StoresPlan> PlanStores(env::Env env, const OfflineFolder& folder,
                              const placement::StoreMap& applied, uint64_t unapplied,
                              bool skip_sharded, Inspection* found) {
  // The catalog is ahead if the log has lost entries.
  const placement::StoreMap& map =
      applied.version() > found->catalog.map.version() ? applied : found->catalog.map;
  if (!found->copies.empty() && found->copies.rbegin()->first > map.last_group()) {
    return Status(StatusCode::kFailedPrecondition,
                  "neither the catalog nor the default store knows what is in member/groups/" +
                      std::to_string(found->copies.rbegin()->first.value) +
                      "; use another survivor, or move that folder away to give the store up");
  }
  StoresPlan plan;
  if (map.version() == 0) return plan;
  const NodeId self = found->identity.self;
  // Each entry that was not looked at may have changed the map.
  const GroupId last_group(map.last_group().value + unapplied);
  if (unapplied == 0) plan.unused_seeds = UnusedSeeds(env.files, GroupsFolder(folder), last_group);
  ShardedPlanner sharded(env, folder, map, last_group, found, &plan);
  for (const auto& [group, store] : map.all()) {
    if (store.kind != placement::kShardedKind) continue;
    if (Status s = sharded.Plan(store, skip_sharded); !s.ok()) return s;
  }
  plan.catalog.map = {map.version() + unapplied + 1, sharded.last_group()};
  // The stores may open before the default store has applied its log.
  plan.catalog.map.SetClosed(applied.closed() || map.closed());
  for (const RebuildPlan& rebuilt : plan.rebuilt) {
    for (const placement::StoreRecord& store : rebuilt.records) plan.catalog.map.Add(store);
  }
  for (const auto& [group, before] : map.all()) {
    placement::StoreRecord store = sharded.RecordOf(before);
    if (sharded.Replaces(store)) continue;
    const bool may_go_on = !IsOfShardedStore(store) || sharded.Keeps(store);
    if (const auto log = may_go_on ? PlanCopy(store, found) : std::nullopt) {
      plan.kept[group] = *log;
      store.wanted = {{self}};
      store.holders = {self};
      store.least_voters = 0;
      store.generation += 1;
    } else if (store.HasCopyOn(self) && !sharded.Keeps(store) && !sharded.Spares(store)) {
      plan.catalog.rejoining.insert(group);
    }
    plan.catalog.map.Add(std::move(store));
  }
  return plan;
}

Status RemoveLeftovers(env::FileSystem& files, const OfflineFolder& folder,
                       const StoresPlan& plan) {
  for (const std::string& seed : plan.unused_seeds) {
    if (Status s = env::RemoveTree(files, seed); !s.ok()) return s;
  }
  for (const GroupId group : plan.empty_copies) {
    if (Status s = member::RemoveGroupFolder(files, GroupsFolder(folder), group); !s.ok()) return s;
  }
  return OkStatus();
}

std::vector<std::string> StoresPlan::KeptKinds() const {
  std::vector<std::string> kinds;
  kinds.reserve(kept.size());
  for (const auto& [group, log] : kept) kinds.push_back(catalog.map.Find(group)->kind);
  return kinds;
}

std::vector<std::string> StoresPlan::CommandsFor(GroupId group) const {
  const std::string kind =
      group == kFirstGroup ? std::string(placement::kEtcdKind) : catalog.map.Find(group)->kind;
  std::vector<std::string> all;
  // It comes first, because a store for which an earlier skip is still due refuses all else.
  if (skips_at && HasTokens(kind)) {
    const int64_t from = newest.contains(group) ? newest.at(group) : 0;
    all.push_back(apply::SkipCommand(*skips_at, /*only_if_due=*/false, from));
  }
  // The site's record fences the first group, and a root its shards.
  const bool fenced = fence != NodeId() && group != kFirstGroup && kind != placement::kShardKind;
  const alarm::Alarm raised{alarm::Type::kFenced, fence};
  if (commands.contains(kind)) {
    // The fence would refuse the command. No client's write can come in between.
    if (fenced) all.push_back(alarm::DisarmCommand(raised));
    all.push_back(commands.at(kind));
  }
  if (fenced) all.push_back(alarm::RaiseCommand(raised));
  return all;
}

std::string Describe(const StoresPlan& plan, const Inspection& found) {
  std::string kept = plan.sharded_kept, lost = plan.sharded_lost;
  for (const auto& [group, store] : plan.catalog.map.all()) {
    const auto copy = found.copies.find(group);
    const auto log = plan.kept.find(group);
    if (IsOfShardedStore(store)) continue;
    if (log == plan.kept.end()) {
      lost += "  " + store.name +
              (copy == found.copies.end() ? ": this member has no copy\n"
                                          : ": this member's copy is damaged or empty\n");
      continue;
    }
    kept += "  " + store.name + ": after entry " + std::to_string(log->second.keep.value);
    const raft::EntryId last = log->second.log_anew ? copy->second.point->applied
                                                    : EntryAt(copy->second.shape, log->second.keep);
    kept += " (term " + std::to_string(last.term.value) + ")";
    if (!copy->second.log_readable || log->second.keep < copy->second.shape.last)
      kept += "; later entries in this member's log are LOST";
    const placement::StoreRecord* const before = found.catalog.map.Find(group);
    if (copy->second.rejoin || (before != nullptr && before->moving()))
      kept += "; this copy was moving or being repaired, and may lack much";
    kept += "\n";
  }
  if (!kept.empty())
    kept.insert(0, "Named stores that would go on, without later writes that only others have:\n");
  if (!plan.sharded_waiting.empty()) {
    kept += "Sharded stores that would WAIT, with their files as they are:\n" +
            plan.sharded_waiting +
            "To bring them back, stop this member and run `cairn recover` again. Do that before "
            "you add members.\n";
  }
  if (lost.empty()) return kept;
  return kept + "Named stores that would NOT SERVE any more:\n" + lost +
         "They stay listed until you remove them. Save them first if other members have them: "
         "docs/operating/stores.md\n";
}

std::vector<datadir::LogStart> LogsOfStores(const StoresPlan& plan, const Inspection& found) {
  const NodeId self = found.identity.self;
  std::vector<datadir::LogStart> logs;
  for (const auto& [group, next] : plan.kept) {
    datadir::LogStart& log = logs.emplace_back(StartLog(group, found.copies.at(group), next, self));
    log.AddChange({raft::ConfChangeKind::kAddVoter, self});
    for (const std::string& command : plan.CommandsFor(group)) log.Add(command);
    // A plain store may have been frozen for a root that is lost. Otherwise this does nothing.
    if (plan.catalog.map.Find(group)->kind == placement::kEtcdKind)
      log.Add(sharding::ThawCommand());
  }
  return logs;
}

}  // namespace cairn::offline

#include "src/program/offline/lone_stores.h"

#include <algorithm>
#include <utility>

#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/command_tag.h"

namespace cairn::offline {
namespace {

bool Holds(const raft::LogShape& log, raft::EntryId id) {
  return id.index >= log.base.index && id.index <= log.last && EntryAt(log, id.index) == id;
}

// The groups of such a store would go back by different amounts, and then disagree.
bool IsOfShardedStore(const placement::StoreRecord& store) {
  return store.is_shard() || store.kind == placement::kShardedKind;
}

// A copy that has received nothing must not pass for an empty store.
bool IsUsable(const CopyInspection& copy, const placement::StoreRecord& store) {
  return !IsOfShardedStore(store) &&
         (copy.store.ok() || (copy.log_holds_all() && store.seed == 0)) &&
         copy.usable() > LogIndex();
}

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

void AppendFirst(wal::Wal& log, GroupId group, const GroupInspection& found, const LogPlan& plan,
                 NodeId self, std::vector<raft::Entry> entries, wal::Wal::Done done) {
  const raft::EntryId applied = found.point->applied;
  if (plan.cut) log.Cut(group, applied);  // takes effect with the write
  wal::Write write;
  write.group = group;
  write.hard_state = raft::HardState{plan.term, self, entries.back().index};
  write.entries = std::move(entries);
  if (plan.log_anew && applied.index.value > 0) write.reset = applied;
  log.Append(std::move(write), std::move(done));
}

Result<StoresPlan> PlanStores(const placement::StoreMap& applied, uint64_t unapplied,
                              Inspection* found) {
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
  plan.catalog.map = {map.version() + unapplied + 1, GroupId(map.last_group().value + unapplied)};
  for (const auto& [group, before] : map.all()) {
    placement::StoreRecord store = before;
    const auto copy = found->copies.find(group);
    if (copy != found->copies.end() && IsUsable(copy->second, store)) {
      if (!copy->second.store.ok()) copy->second.point.emplace();  // it is rebuilt from the log
      plan.kept[group] = PlanLog(copy->second);
      store.wanted = {{self}};
      store.holders = {self};
      store.least_voters = 0;
      store.generation += 1;
    } else if (store.HasCopyOn(self)) {
      plan.catalog.pleading.insert(group);
    }
    plan.catalog.map.Add(std::move(store));
  }
  return plan;
}

std::vector<std::string> StoresPlan::KeptKinds() const {
  std::vector<std::string> kinds;
  kinds.reserve(kept.size());
  for (const auto& [group, log] : kept) kinds.push_back(catalog.map.Find(group)->kind);
  return kinds;
}

std::string Describe(const StoresPlan& plan, const Inspection& found) {
  std::string kept, lost;
  for (const auto& [group, store] : plan.catalog.map.all()) {
    const auto copy = found.copies.find(group);
    const auto log = plan.kept.find(group);
    if (IsOfShardedStore(store)) {
      if (!store.is_shard())
        lost += "  " + store.name + ": it is sharded; remove it, and create it from a backup\n";
      continue;
    }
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
    if (copy->second.plea || (before != nullptr && before->moving()))
      kept += "; this copy was moving or being repaired, and may lack much";
    kept += "\n";
  }
  if (!kept.empty())
    kept.insert(0, "Named stores that would go on, without later writes that only others have:\n");
  if (lost.empty()) return kept;
  return kept + "Named stores that would NOT SERVE any more:\n" + lost +
         "They stay listed until you remove them. Save them first if other members have them: "
         "docs/operating/stores.md\n";
}

void AppendToStores(wal::Wal& log, const StoresPlan& plan, const Inspection& found) {
  const NodeId self = found.identity.self;
  raft::ConfState alone;
  alone.voters = {self};
  const SharedBytes change =
      raft::conf_change::Encode({alone, {{raft::ConfChangeKind::kAddVoter, self}}, {}});
  BytesArena arena(0);
  for (const auto& [group, next] : plan.kept) {
    std::vector<raft::Entry> entries = {
        {next.term, next.keep.Next(), raft::EntryType::kConfChange, change}};
    const auto command = plan.commands.find(plan.catalog.map.Find(group)->kind);
    if (command != plan.commands.end()) {
      entries.push_back({next.term, entries.back().index.Next(), raft::EntryType::kNormal,
                         replica::TagCommand(arena, {}, command->second)});
    }
    AppendFirst(log, group, found.copies.at(group), next, self, std::move(entries),
                [](const Status&) {});
  }
}

}  // namespace cairn::offline

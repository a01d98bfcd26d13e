#include "src/operations/offline/lone_member.h"

#include <algorithm>
#include <map>
#include <memory>
#include <optional>
#include <utility>

#include "src/base/log.h"
#include "src/base/text.h"
#include "src/base/wire.h"
#include "src/cluster/datadir/folder_writer.h"
#include "src/cluster/datadir/start_work.h"
#include "src/cluster/member/log_folder.h"
#include "src/cluster/member/repair/recheck.h"
#include "src/cluster/membership/commands.h"
#include "src/cluster/placement/map_records.h"
#include "src/cluster/witness/last_word.h"
#include "src/operations/offline/kept_state.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/conf_record.h"
#include "src/replication/replica/replica.h"
#include "src/store/mvcc/files/files_home.h"

namespace cairn::offline {
namespace {

// Removed ids are never used again, so this member has no identity to continue with.
Status WasRemoved(const std::string& by) {
  return {StatusCode::kFailedPrecondition,
          "this member was removed from its cluster, says " + by +
              ", so it cannot be the survivor; use another one, or a copy"};
}

// Members by id, with the last known facts about each.
using Members = std::map<NodeId, membership::Member>;

void AddAll(const KeptState& state, Members* to) {
  for (const membership::Member& m : state.cluster().Members()) (*to)[m.id] = m;
}

void AddAll(const raft::ConfState& conf, Members* to) {
  for (const auto* list : {&conf.voters, &conf.voters_outgoing, &conf.learners}) {
    for (const NodeId id : *list) to->try_emplace(id).first->second.id = id;
  }
}

// Adds the members according to the state.
Status AddMembersOfStore(const KeptState& state, const Inspection& found, Members* members) {
  if (state.cluster().Removed(found.identity.self)) return WasRemoved("its state");
  AddAll(state, members);
  if (const auto record = state.store().System(replica::kConfRecord)) {
    const auto conf = replica::ReadConfRecord(record, {});
    if (!conf.ok()) return conf.status();
    AddAll(*conf, members);
  } else {
    for (const membership::Member& m : found.identity.first_members) members->try_emplace(m.id, m);
  }
  return OkStatus();
}

// Adds the members named by the log's entries after the state. If the last of these entries is
// known to be committed and leaves only this member, the others were all removed, also those in the
// state.
Status AddMembersOfLog(const LoneMemberPlan& plan, Members* members) {
  const Inspection& found = plan.found;
  const NodeId self = found.identity.self;
  std::optional<raft::ConfState> last;
  LogIndex last_at;
  for (const auto& [index, entry] : found.confs) {
    if (index <= found.point->applied.index || index > plan.keep) continue;
    auto change = raft::conf_change::Decode(entry.data);
    if (!change.ok()) return change.status();
    AddAll(change->conf, members);
    last = change->conf;
    last_at = index;
  }
  if (!last) return OkStatus();
  raft::ConfState alone;
  alone.voters = {self};
  const bool nothing_lost = found.lost.empty() || found.lost.back() <= found.point->applied.index;
  if (*last == alone && last_at <= found.hard_state.commit && nothing_lost && !found.rejoin) {
    std::erase_if(*members, [self](const auto& m) { return m.first != self; });
  }
  return raft::conf_change::Holds(*last, self) ? OkStatus() : WasRemoved("its log");
}

// The first entries of the new cluster. From the first one on, this member alone is the
// configuration.
datadir::LogStart FirstLog(const LoneMemberPlan& plan, uint64_t identity) {
  const NodeId self = plan.found.identity.self;
  datadir::LogStart first = StartLog(kFirstGroup, plan.found, plan, self);
  // Each other member is removed explicitly, even if the state does not know it: it must not come
  // back.
  for (const membership::Member& other : plan.others) {
    first.AddChange({raft::ConfChangeKind::kRemove, other.id}, membership::RemoveCommand(other.id));
  }
  if (plan.unlisted) {
    first.AddChange({raft::ConfChangeKind::kAddVoter, self},
                    membership::AddCommand(self, plan.peer_urls, /*learner=*/false));
  }
  // This member may have been a learner, or about to join. Only a voter accepts writes here.
  first.AddChange({raft::ConfChangeKind::kAddVoter, self}, membership::PromoteCommand(self));
  for (const std::string& command : plan.stores.CommandsFor(kFirstGroup)) first.Add(command);
  for (const std::string& command : plan.site.CommandsFor(identity)) first.Add(command);
  if (plan.moves) first.Add(membership::UpdateCommand(self, plan.peer_urls));
  if (plan.stores.catalog.map.version() > 0) {
    std::string command;
    command::Encode(command::Kind::kStoreMap,
                    placement::EncodeMapCommand(placement::Replace{plan.stores.catalog.map}),
                    &command);
    first.Add(command);
  }
  return first;
}

// Whether lost entries may have added members. Nobody could tell those that they were removed, so
// they and this member would still take each other for peers.
bool MayHaveLostMembers(const LoneMemberPlan& plan) {
  return plan.log_anew || plan.keep < plan.found.shape.last || plan.found.rejoin;
}

// Other members know this cluster too, or this is a copy and the original still runs.
bool IsKnownElsewhere(const LoneMemberPlan& plan) { return !plan.others.empty() || plan.moves; }

// A start reads less of the state than this inspection did, and may not find the damage.
Status NoteDamage(env::Env env, const OfflineFolder& folder, GroupId group, const Status& damage) {
  if (damage.ok()) return OkStatus();
  auto home = mvcc::FilesHome::Open(env.files, StoreFolder(folder, group));
  if (home.status().code() == StatusCode::kDataLoss) return OkStatus();  // this is always found
  if (!home.ok()) return home.status();
  // An older mark may be about another file, which is whole again.
  if (home->damage() && !member::DamageMayPass(*home)) return OkStatus();
  return home->MarkDamaged(damage.message());
}

Status NoteAllDamage(env::Env env, const OfflineFolder& folder, const LoneMemberPlan& plan) {
  for (const auto& [group, log] : plan.stores.kept) {
    if (Status s = NoteDamage(env, folder, group, plan.found.copies.at(group).store); !s.ok())
      return s;
  }
  return NoteDamage(env, folder, folder.group, plan.found.store);
}

// Checks that the log now is what was planned.
Status CheckLog(env::Env env, const OfflineFolder& folder, const LoneMemberPlan& plan,
                LogIndex last) {
  Inspection now;
  if (Status s = InspectLog(env.files, folder, &now); !s.ok()) return s;
  if (!now.log.ok()) return now.log;
  if (now.shape.last == last && now.shape.base.index <= plan.found.point->applied.index) {
    return OkStatus();
  }
  return {StatusCode::kInternal, "the log ends at entry " + std::to_string(now.shape.last.value) +
                                     " and not at " + std::to_string(last.value)};
}

// Why this member cannot be the survivor, as far as a first check of its files tells.
Status MayBeSurvivor(const Inspection& i, const std::string& log_folder) {
  if (i.identity.removed) return WasRemoved("its identity file");
  if (i.log_may_be_elsewhere) {
    return {StatusCode::kFailedPrecondition,
            "there is no log in " + Quoted(log_folder) +
                "; is --wal-dir missing or wrong, or its disk not mounted? (If the log is gone for "
                "good, write the reason into a file " +
                std::string(member::kRejoinName) + " there: then it counts as lost.)"};
  }
  if (!i.store.ok() && !i.log_holds_all()) {
    return {StatusCode::kFailedPrecondition,
            "the state of this member is damaged, so it cannot be the survivor: " +
                i.store.message() + "; take another one, or a copy"};
  }
  return OkStatus();
}

// Also plans what the member will serve, and where.
Status PlanState(env::Env env, const OfflineFolder& folder, std::vector<std::string> peer_urls,
                 bool skip_sharded, LoneMemberPlan* plan) {
  const NodeId self = plan->found.identity.self;
  auto opened = KeptState::Open(env, folder, plan->found);
  if (!opened.ok()) return opened.status();
  KeptState& state = **opened;
  Members members;
  if (Status s = AddMembersOfStore(state, plan->found, &members); !s.ok()) return s;
  if (!plan->log_anew) {
    state.Apply(plan->keep);
    AddAll(state, &members);
    if (Status s = AddMembersOfLog(*plan, &members); !s.ok()) return s;
  }
  plan->unlisted = members.erase(self) == 0;
  for (auto& [id, member] : members) {
    if (state.cluster().Removed(id)) plan->removed.push_back(id);
    plan->others.push_back(std::move(member));
  }
  plan->counted = state.store().applied().index;
  auto site = ReadKeptSite(env, folder, state, plan->keep);
  if (!site.ok()) return site.status();
  plan->site = *std::move(site);
  auto stores = PlanStores(env, folder, placement::MapRecords(state.store()).Read(),
                           plan->keep.value - plan->counted.value, skip_sharded, &plan->found);
  if (!stores.ok()) return stores.status();
  plan->stores = *std::move(stores);
  plan->stores.fence = plan->site.fence;
  plan->revision = state.store().revision();
  plan->keys = state.store().stats().keys;
  const auto me = state.cluster().Find(self);
  plan->peer_urls = me ? me->peer_urls : std::vector<std::string>{"http://localhost:2380"};
  plan->moves = !peer_urls.empty();
  if (plan->moves) plan->peer_urls = std::move(peer_urls);
  return OkStatus();
}

// `end`: the last entry that will count.
std::string WhatTheWitnessKnows(const LoneMemberPlan& plan, raft::EntryId end) {
  if (std::ranges::none_of(plan.others, &membership::Member::is_witness)) return "";
  if (!plan.witnessed || *plan.witnessed <= end) {
    return "  The witness may know how many these are. Run this member beside it for ten seconds. "
           "If "
           "it lacks nothing, it is elected and needs no recovery. Otherwise repeat this "
           "command.\n";
  }
  const LogIndex index = plan.witnessed->index;
  return "  The witness knows of entry " + Text(*plan.witnessed) +
         ". So this member lacks at least " +
         std::to_string(index > end.index ? index - end.index : 1) + " of the entries.\n";
}

// A member that is alone already keeps its configuration and its map of stores. But its directory
// may be a copy, whose original still runs or has written newer bytes to the disks. So its stores get
// their commands. The result has only the groups that get some.
std::vector<datadir::LogStart> LogsOfCommands(const LoneMemberPlan& plan, uint64_t identity) {
  const NodeId self = plan.found.identity.self;
  std::vector<datadir::LogStart> logs = {StartLog(kFirstGroup, plan.found, plan, self)};
  for (const auto& [group, next] : plan.stores.kept)
    logs.push_back(StartLog(group, plan.found.copies.at(group), next, self));
  for (datadir::LogStart& log : logs) {
    for (const std::string& command : plan.stores.CommandsFor(log.group)) log.Add(command);
  }
  for (const std::string& command : plan.site.CommandsFor(identity)) logs.front().Add(command);
  std::erase_if(logs, [](const datadir::LogStart& log) { return log.entries.empty(); });
  return logs;
}

datadir::FolderPlan PlanIds(env::Env env, const LoneMemberPlan& plan, bool new_cluster) {
  datadir::FolderPlan next{.draws_lineage = true, .skips = plan.stores.skips_at.has_value()};
  if (!plan.alone_already && (MayHaveLostMembers(plan) || (new_cluster && IsKnownElsewhere(plan))))
    next.cluster = datadir::DrawClusterId(env.executor.random());
  return next;
}

datadir::FolderPlan PlanLogs(env::Env env, const OfflineFolder& folder, const LoneMemberPlan& plan,
                             uint64_t identity) {
  datadir::FolderPlan next{.skips = plan.stores.skips_at.has_value()};
  if (plan.alone_already) {
    next.logs = LogsOfCommands(plan, identity);
    return next;
  }
  next.logs = LogsOfStores(plan.stores, plan.found);
  const LogIndex last = next.logs.emplace_back(FirstLog(plan, identity)).last;
  next.check_log = [env, &folder, &plan, last] { return CheckLog(env, folder, plan, last); };
  if (env.files.Exists(GroupsFolder(folder)) || plan.stores.catalog.map.version() > 0)
    next.catalog = plan.stores.catalog;
  next.alone_at = plan.peer_urls;
  return next;
}

// `plan` holds the folder's lock.
env::Routine<Status> WriteLoneMember(env::Env env, OfflineFolder folder, LoneMemberPlan plan,
                                     bool new_cluster) {
  const Inspection& found = plan.found;
  datadir::FolderWriter writer(env, folder, found.identity);
  if (!plan.alone_already) {
    if (Status s = RemoveLeftovers(env.files, folder, plan.stores); !s.ok()) co_return s;
    const bool skips = plan.stores.skips_at.has_value();
    const Status rebuilt =
        co_await Rebuild(env, folder, found, plan.stores.rebuilt, skips, plan.stores.fence);
    if (!rebuilt.ok()) co_return rebuilt;
    if (Status s = NoteAllDamage(env, folder, plan); !s.ok()) co_return s;
    // A log that the default store cannot use may still hold the entries of other stores.
    if (plan.log_anew && (!found.log_readable || found.copies.empty())) {
      if (Status s = writer.PutLogAside(found.log.message()); !s.ok()) co_return s;
    }
  }
  if (Status s = MarkRecovering(env.files, folder, plan.site); !s.ok()) co_return s;
  // The log names the new identity, so that is drawn first.
  const datadir::FolderPlan ids = PlanIds(env, plan, new_cluster);
  const Status renewed = co_await writer.Finish(ids);
  if (!renewed.ok()) co_return renewed;
  const Result<uint64_t> identity = ReadClusterIdentity(env, folder);
  if (!identity.ok()) co_return identity.status();
  const datadir::FolderPlan logs = PlanLogs(env, folder, plan, *identity);
  const Status written = co_await writer.Finish(logs);
  if (!written.ok()) co_return written;
  co_return EndRecovering(env.files, folder);
}

std::string DescribeAlone(const LoneMemberPlan& plan) {
  const std::string alone = "This member is the only one already";
  if (!plan.stores.skips_at && plan.stores.commands.empty())
    return alone + ": there is nothing to do.\n";
  const bool freezes = std::ranges::any_of(plan.stores.KeptKinds(), [&](const std::string& kind) {
    return plan.stores.commands.contains(kind);
  });
  return alone + ". Its directory may be an old copy, so a recovery skips revisions" +
         (freezes ? " and freezes its objects.\n" : ".\n");
}

}  // namespace

Result<LoneMemberPlan> PlanLoneMember(env::Env env, const OfflineFolder& folder,
                                      std::vector<std::string> peer_urls, bool skip_sharded) {
  auto lock = LockFolder(env.files, folder);
  if (!lock.ok()) return lock.status();
  auto found = Inspect(env, folder);
  if (!found.ok()) return found.status();
  LoneMemberPlan plan;
  plan.lock = std::make_shared<FolderLock>(*std::move(lock));
  plan.found = *std::move(found);
  Inspection& i = plan.found;
  if (Status s = MayBeSurvivor(i, LogFolder(folder)); !s.ok()) return s;
  if (!i.store.ok()) i.point.emplace();  // it is rebuilt from the log
  static_cast<LogPlan&>(plan) = PlanLog(i);
  if (Status s = PlanState(env, folder, std::move(peer_urls), skip_sharded, &plan); !s.ok())
    return s;
  plan.witnessed = witness::ReadLastWord(env.files, folder.data_dir + "/member");
  const bool stores_due = !plan.stores.rebuilt.empty() || !plan.stores.sharded_waiting.empty();
  plan.alone_already = plan.others.empty() && !plan.log_anew && i.whole() && !plan.moves &&
                       !stores_due && !plan.site.interrupted;
  return plan;
}

std::string Describe(const LoneMemberPlan& plan) {
  const Inspection& i = plan.found;
  const auto number = [](auto v) { return std::to_string(v.value); };
  std::string out = Describe(i) + "\n";
  if (plan.alone_already) return out + DescribeAlone(plan) + Describe(plan.site);
  const LogIndex applied = i.point->applied.index;
  const raft::EntryId end = plan.log_anew ? i.point->applied : EntryAt(i.shape, plan.keep);
  const LogIndex committed = std::max(applied, std::min(i.hard_state.commit, plan.keep));
  out += "As a cluster of its own it would go on\n  at term " + number(plan.term) +
         ", after entry " + Text(end) + ", with revision " + std::to_string(plan.revision) +
         " and " + std::to_string(plan.keys) + " keys";
  if (plan.counted < plan.keep) {
    out += " after entry " + number(plan.counted) + ", and what the " +
           std::to_string(plan.keep.value - plan.counted.value) +
           " entries after it change: these were not counted";
  }
  out += ".\n";
  if (!i.store.ok()) {
    out += "  The state is rebuilt from the log, which holds everything since the beginning.\n";
  }
  if (plan.keep > committed) {
    out += "  Entries " + number(committed.Next()) + " to " + number(plan.keep) +
           " are not known here to be committed. They are kept and will count, though some may "
           "never have been acknowledged to anyone.\n";
  }
  if (plan.cut) {
    out += "  The log has lost data of entries that the state holds: it is cut after entry " +
           number(applied) + ", and nothing is lost by that.\n";
  }
  out += "What may be lost: every write after entry " + number(plan.keep) + " that ";
  out += plan.others.empty() ? "was acknowledged.\n"
                             : "the other members acknowledged without this one.\n";
  out += WhatTheWitnessKnows(plan, end);
  if (plan.log_anew) {
    out += std::string(i.log_readable ? "  The log ends before the state, or is another one"
                                      : "  The log cannot be read") +
           ": everything after entry " + number(applied) +
           " is lost here, though this member may have acknowledged it.\n";
  } else if (plan.keep < i.shape.last) {
    out += "  The data of entry " + number(plan.keep.Next()) + " is damaged: that entry and the " +
           std::to_string(i.shape.last.value - plan.keep.value - 1) +
           " entries after it are lost here.\n";
  }
  if (i.rejoin) {
    out +=
        "  So may be what this member itself acknowledged before: no leader has admitted it "
        "since.\n";
  }
  out += Describe(plan.stores, i) + Describe(plan.site);
  if (plan.others.size() == plan.removed.size()) return out + "There is no other member.\n";
  out += "Members that would be removed:\n";
  for (const membership::Member& m : plan.others) {
    if (std::ranges::count(plan.removed, m.id) > 0) continue;
    out += "  " + log::Hex(m.id.value) + " " + (m.name.empty() ? "(no name known)" : m.name) + " " +
           Join(m.peer_urls, ",") + "\n";
  }
  return out + "Never start them again with their old data.\n";
}

std::string DescribePlace(const LoneMemberPlan& plan) {
  const bool tls = !plan.peer_urls.empty() && plan.peer_urls.front().starts_with("https:");
  const std::string scheme = tls ? "https" : "http";
  return "Members that are added to it will look for it at " + Join(plan.peer_urls, ",") +
         ". If it is elsewhere, say so first: cairn member update " +
         log::Hex(plan.found.identity.self.value) + " --peer-urls=" + scheme + "://HOST:2380\n";
}

std::shared_ptr<void> MakeLoneMember(env::Env env, const OfflineFolder& folder,
                                     const LoneMemberPlan& plan, bool new_cluster,
                                     absl::AnyInvocable<void(const Status&)> done) {
  return datadir::StartWork(env.executor, WriteLoneMember(env, folder, plan, new_cluster),
                            std::move(done));
}

}  // namespace cairn::offline

#include "src/cluster/member/group_state.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "src/base/check.h"
#include "src/base/log.h"
#include "src/cluster/member/repair/recheck.h"
#include "src/env/disk_reads.h"
#include "src/store/mvcc/files/no_files.h"
#include "src/store/mvcc/tables/table_files.h"

namespace cairn::member {
namespace {

// Replaces the state machine of a damaged state. It stays at the beginning of the log and applies
// nothing.
class StandIn final : public replica::StateMachine {
 public:
  explicit StandIn(raft::EntryId at) : at_(at) {}
  Reply Apply(raft::EntryId, std::string_view, bool) override {
    CHECK(false, "nothing is applied to a state that is lost");
    return std::nullopt;
  }
  Reply Continue() override {
    CHECK(false, "nothing is applied to a state that is lost");
    return std::nullopt;
  }
  Result<std::string> ApplyConf(raft::EntryId, const raft::ConfState&, std::string_view,
                                bool) override {
    CHECK(false, "nothing is applied to a state that is lost");
    return std::string();
  }
  void Skip(raft::EntryId) override { CHECK(false, "nothing is applied to a state that is lost"); }
  raft::EntryId applied() const override { return at_; }
  raft::EntryId durable() const override { return at_; }
  void Flush() override {}
  bool overloaded() const override { return true; }

 private:
  const raft::EntryId at_;
};

using Opened = Result<std::unique_ptr<GroupState>>;

class Opener {
 public:
  Opener(env::Env env, const placement::StoreRecord& record, const StoreKind& kind,
         const HostOptions& host, const GroupOptions& options, const wal::Wal& log,
         mvcc::MemoryBudget& budget)
      : env_(env),
        record_(record),
        kind_(kind),
        host_(host),
        options_(options),
        budget_(budget),
        log_base_(log.Recovered(record.group).log.base),
        log_lost_entries_(!log.Lost(record.group).empty()) {}

  Opened Open(GroupFiles files, bool only_copy) {
    Opened state = FromFiles(std::move(files));
    return state.status().code() == StatusCode::kDataLoss ? Repair(state.status(), only_copy)
                                                          : std::move(state);
  }

 private:
  Status Load(GroupState& state) const;
  Opened FromFiles(GroupFiles found);
  Opened Repair(const Status& why, bool only_copy);
  Opened Empty(const Status& damage);

  const env::Env env_;
  const placement::StoreRecord& record_;
  const StoreKind& kind_;
  const HostOptions& host_;
  const GroupOptions& options_;
  mvcc::MemoryBudget& budget_;
  const raft::EntryId log_base_;
  const bool log_lost_entries_;
  std::optional<mvcc::FilesHome> home_;  // once it is known
};

Status Opener::Load(GroupState& state) const {
  if (Status s = state.lessor.Load(); !s.ok()) return s;
  auto made = kind_.make({.group = state.group,
                          .store = *state.store,
                          .lessor = state.lessor,
                          .alarms = state.alarms,
                          .directory = state.directory,
                          .cluster = state.cluster,
                          .versions = state.versions,
                          .map_changed = [&state] { state.map_observer(); }});
  if (!made.ok()) return made.status();
  state.kind_applier = *std::move(made);
  state.applier.emplace(*state.store, state.cluster, *state.kind_applier, host_.self,
                        options_.apply_slice_keys, state.group);
  if (record_.kind != placement::kEtcdKind && record_.kind != placement::kShardedKind &&
      !record_.is_shard()) {
    state.applier->KeepUsersIn(&state.directory);
    state.applier->FenceBy(&state.alarms);
  }
  state.applier->SetMostAnswerBytes(options_.apply_answer_bytes);
  return OkStatus();
}

Opened Opener::FromFiles(GroupFiles found) {
  home_ = std::move(found.home);
  if (!found.status.ok()) return found.status;
  mvcc::SortedFiles* const opened = found.files.get();
  auto store = mvcc::Store::Open(env_.executor, std::move(found.files), options_.store, &budget_);
  if (!store.ok()) return store.status();
  const LogIndex durable = (*store)->durable().index;
  LogIndex base = log_base_.index;
  // The log will begin there as soon as it learns of the installed set.
  if (home_->installed()) base = std::max(base, home_->installed()->index);
  if (durable < base) {
    return Status(StatusCode::kDataLoss,
                  "store damaged: it holds the state up to entry " + std::to_string(durable.value) +
                      ", the log begins after entry " + std::to_string(base.value));
  }
  auto state = std::make_unique<GroupState>(env_, record_.group, kind_, host_, options_, *home_,
                                            std::move(store).value(), opened);
  if (Status s = Load(*state); !s.ok()) return s;
  return state;
}

Opened Opener::Repair(const Status& why, bool only_copy) {
  if (!home_) {
    auto home = mvcc::FilesHome::OpenUnknown(env_.files, options_.store_folder, why.message());
    if (!home.ok()) return home.status();
    home_ = std::move(home).value();
  }
  // If the log has lost entries, only the old files may still hold their effect. A prepared
  // state was never in the log.
  if (log_base_.index.value == 0 && !log_lost_entries_ && record_.seed == 0) {
    log::Error(
        "the state is damaged; it is rebuilt from the log, which holds everything since the "
        "beginning",
        {{"store", record_.name}, {"error", why}});
    if (Status s = home_->StartOver(); !s.ok()) return s;
    return FromFiles(GroupFiles::Open(env_.files, options_));
  }
  if (only_copy) {
    // Without a mark, each retry would convert a set of RocksDB up to the damage again.
    const std::string set = home_->current();
    if (!home_->damage() && env_.files.Exists(mvcc::DataFolder(set) + "/CURRENT") &&
        !mvcc::tables::IsIn(env_.files, set)) {
      if (Status s = home_->MarkDamaged(why.message()); !s.ok()) return s;
    }
    // An old data directory would take back this member's promises in all other groups.
    const char* const advice = record_.group == kFirstGroup
                                   ? "restore the data directory from a copy"
                                   : "remove the store, and create it from a backup";
    return Status(StatusCode::kDataLoss,
                  why.message() + "; there is no other member to fetch the state from: " + advice);
  }
  log::Error(
      "the state is damaged; this member fetches it from another one, and serves nobody until then",
      {{"store", record_.name}, {"error", why}, {"log-begins-after", log_base_.index}});
  return Empty(why);
}

Opened Opener::Empty(const Status& damage) {
  // The mark saves the next start the search, and keeps others from opening these files. An
  // unreadable mark would also count for the fetched set, so a readable one replaces it.
  if (Status s = home_->MarkDamaged(damage.message()); !s.ok()) return s;
  if (Status s = home_->RemoveIncoming(); !s.ok()) return s;
  auto store =
      mvcc::Store::Open(env_.executor, std::make_unique<mvcc::NoFiles>(), options_.store, &budget_);
  if (!store.ok()) return store.status();
  auto state = std::make_unique<GroupState>(env_, record_.group, kind_, host_, options_, *home_,
                                            std::move(store).value(), /*its_files=*/nullptr);
  state->damage = damage;
  state->stand_in = std::make_unique<StandIn>(log_base_);
  if (Status s = Load(*state); !s.ok()) return s;
  return state;
}

GroupFiles OpenFilesOnce(env::FileSystem& system, const GroupOptions& options) {
  auto found = mvcc::FilesHome::Open(system, options.store_folder);
  if (!found.ok()) return {found.status(), std::nullopt, nullptr};
  if (Status s = Recheck(system, options.files, *found); !s.ok()) return {s, *found, nullptr};
  if (found->damage()) {
    log::Warn("the state was marked as damaged, but the file is whole now; check the disk",
              {{"mark", *found->damage()}});
    found->ForgetDamage();
  }
  // After a failed sync, files that were fetched earlier may only be in the page cache.
  if (Status s = found->RemoveOthers(); !s.ok()) return {s, *found, nullptr};
  auto opened = options.files.open(system, found->current());
  if (!opened.ok()) return {opened.status(), *found, nullptr};
  return {OkStatus(), *found, *std::move(opened)};
}

}  // namespace

GroupState::GroupState(env::Env env, GroupId id, const StoreKind& kind, const HostOptions& host,
                       const GroupOptions& options, mvcc::FilesHome where,
                       std::unique_ptr<mvcc::Store> opened, mvcc::SortedFiles* its_files)
    : group(id),
      home(std::move(where)),
      store(std::move(opened)),
      files(its_files),
      watch_hub(env.executor, *store, kind.events, options.watch),
      // Clients compare the terms and revisions of answers that have the same cluster id.
      cluster(ClusterId(host.cluster.value + id.value - kFirstGroup.value), *store, host.members),
      alarms(*store),
      directory(*store, /*named=*/id != kFirstGroup),
      lessor(*store),
      versions(*store, host.speaks) {}

// Damage counts only if it shows on a disk that works otherwise.
GroupFiles GroupFiles::Open(env::FileSystem& system, const GroupOptions& options) {
  GroupFiles files = OpenFilesOnce(system, options);
  if (files.status.code() != StatusCode::kDataLoss) return files;
  const Status probed = env::ProbeDisk(system, options.store_folder);
  if (probed.code() == StatusCode::kInternal) return {probed, std::nullopt, nullptr};
  return OpenFilesOnce(system, options);
}

Opened GroupState::Open(env::Env env, const placement::StoreRecord& record, const HostOptions& host,
                        const GroupOptions& options, const wal::Wal& log,
                        mvcc::MemoryBudget& budget, GroupFiles files, bool only_copy) {
  const auto kind = host.kinds.find(record.kind);
  if (kind == host.kinds.end()) {
    return Status(StatusCode::kUnimplemented,
                  "this program does not know stores of the kind " + record.kind + "; upgrade it");
  }
  return Opener(env, record, kind->second, host, options, log, budget)
      .Open(std::move(files), only_copy);
}

}  // namespace cairn::member

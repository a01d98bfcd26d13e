#include "src/operations/offline/kept_state.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "src/config/memory.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/batch.h"
#include "src/services/etcd/state/machine.h"
#include "src/store/mvcc/files/files_home.h"
#include "src/store/mvcc/files/no_files.h"

namespace cairn::offline {
namespace {

// Effectively unlimited, because a full window would be written to the files.
constexpr size_t kEndless = size_t{1} << 40;
// The store is asked for its memory use once for this many bytes of entries, because each time
// costs as much as applying a small entry.
constexpr uint64_t kBytesBetweenChecks = 1 << 20;
constexpr uint64_t kEntryBytes = 100;  // overhead of an entry besides its data
// Many copies may be open at once.
constexpr size_t kCopyCacheBytes = 1 << 20;

Result<std::unique_ptr<mvcc::SortedFiles>> OpenFiles(env::Env env, const OfflineFolder& folder,
                                                     const Inspection& found) {
  if (!found.store.ok()) return std::unique_ptr<mvcc::SortedFiles>(new mvcc::NoFiles);
  auto home = mvcc::FilesHome::Open(env.files, folder.data_dir + "/member/store");
  if (!home.ok()) return home.status();
  return folder.files.open(env.files, home->current());
}

// The command in an entry's data, or in the context of a membership change; empty if there is none.
std::string_view CommandIn(const SharedBytes& data) {
  const auto tag = replica::ReadTag(data.view());
  return tag ? replica::CommandOf(data.view()) : std::string_view();
}

mvcc::StoreOptions OnlyInMemory(size_t key_table_bytes, size_t value_cache_bytes) {
  return {.window_bytes = kEndless,
          .key_table_bytes = key_table_bytes,
          .value_cache_bytes = value_cache_bytes,
          .rebuilds_latest = false};  // nothing may be written before the operator has agreed
}

Result<std::unique_ptr<apply::KindApplier>> MakeDefaultMachine(const member::MachineParts& parts) {
  return std::unique_ptr<apply::KindApplier>(new etcd::Machine(
      parts.store, parts.cluster, parts.alarms, parts.directory, parts.lessor, parts.versions));
}

}  // namespace

Result<std::unique_ptr<mvcc::SortedFiles>> OpenCopyFiles(env::Env env, const OfflineFolder& folder,
                                                         const Inspection& found, GroupId group) {
  if (!found.copies.at(group).store.ok())
    return std::unique_ptr<mvcc::SortedFiles>(new mvcc::NoFiles);
  auto home = mvcc::FilesHome::Open(env.files, StoreFolder(folder, group));
  if (!home.ok()) return home.status();
  return folder.files.open_to_read(env.files, home->current());
}

KeptState::KeptState(env::Env env, const OfflineFolder& folder, const datadir::Identity& identity,
                     GroupId group, std::unique_ptr<mvcc::Store> store)
    : env_(env),
      log_folder_(LogFolder(folder)),
      group_(group),
      most_bytes_(folder.memory / 4),
      store_(std::move(store)),
      cluster_(identity.cluster, *store_, identity.first_members),
      alarms_(*store_),
      directory_(*store_),
      lessor_(*store_),
      // Also accepts a version that members only rehearse.
      versions_(*store_, {version::kFirst, version::kRehearsal}) {}

Result<std::unique_ptr<KeptState>> KeptState::Open(env::Env env, const OfflineFolder& folder,
                                                   const Inspection& found) {
  auto files = OpenFiles(env, folder, found);
  if (!files.ok()) return files.status();
  const config::Memory memory = config::ShareMemory(folder.memory);
  auto store = mvcc::Store::Open(env.executor, *std::move(files),
                                 OnlyInMemory(memory.key_table, memory.value_cache));
  if (!store.ok()) return store.status();
  std::unique_ptr<KeptState> state(
      new KeptState(env, folder, found.identity, folder.group, *std::move(store)));
  if (Status s = state->Load(found.identity.self, MakeDefaultMachine); !s.ok()) return s;
  return state;
}

Result<std::unique_ptr<KeptState>> KeptState::OpenCopy(env::Env env, const OfflineFolder& folder,
                                                       const Inspection& found, GroupId group,
                                                       const MakeMachine& make) {
  auto files = OpenCopyFiles(env, folder, found, group);
  if (!files.ok()) return files.status();
  auto store = mvcc::Store::Open(env.executor, *std::move(files),
                                 OnlyInMemory(kCopyCacheBytes, kCopyCacheBytes));
  if (!store.ok()) return store.status();
  std::unique_ptr<KeptState> state(
      new KeptState(env, folder, found.identity, group, *std::move(store)));
  if (Status s = state->Load(found.identity.self, make); !s.ok()) return s;
  return state;
}

Status KeptState::Load(NodeId self, const MakeMachine& make) {
  if (Status s = lessor_.Load(); !s.ok()) return s;
  auto machine = make({group_, *store_, lessor_, alarms_, directory_, cluster_, versions_, [] {}});
  if (!machine.ok()) return machine.status();
  machine_ = *std::move(machine);
  applier_.emplace(*store_, cluster_, *machine_, self, apply::Applier::kSliceKeys, group_);
  return OkStatus();
}

void KeptState::Apply(LogIndex last) {
  if (store_->applied().index >= last) return;
  const auto log = wal::Recover(env_.files, log_folder_, /*without_data=*/true);
  if (log.ok()) (void)Apply(*log, last, 0);
}

Status KeptState::Apply(const wal::RecoveredLog& log, LogIndex last, uint64_t others_bytes) {
  const LogIndex first = store_->applied().index.Next();
  if (first > last) return OkStatus();
  const uint64_t most_bytes = most_bytes_ - std::min(most_bytes_, others_bytes);
  uint64_t since_check = 0;
  Status stopped;
  const auto apply = [&](const raft::Entry& entry) {
    since_check += entry.data.size() + kEntryBytes;
    if (since_check >= std::min(kBytesBetweenChecks, most_bytes)) {
      if (store_->stats().window_bytes >= most_bytes) {
        stopped = {StatusCode::kResourceExhausted, "applying it needs more memory"};
        return false;
      }
      since_check = 0;
    }
    ApplyOne(entry);
    if (store_->applied().index == entry.index) return true;
    stopped = {StatusCode::kInternal,
               "entry " + std::to_string(entry.index.value) + " cannot be applied"};
    return false;
  };
  const Status read = wal::VisitEntries(env_.files, log_folder_, log, group_, first, last, apply);
  return read.ok() ? stopped : read;
}

Status KeptState::ApplyNext(std::string_view command) {
  const raft::EntryId last = store_->applied();
  return ApplyCommand({last.term, last.index.Next()}, command);
}

void KeptState::ApplyOne(const raft::Entry& entry) {
  if (entry.type == raft::EntryType::kConfChange) {
    const auto change = raft::conf_change::Decode(entry.data);
    if (!change.ok()) return;
    (void)applier_->ApplyConf(entry.id(), change->conf, CommandIn(change->context), false);
    return;
  }
  if (replica::IsBatch(entry)) {
    applier_->BeginBatch();
    replica::VisitCommands(entry, [&](replica::CommandTag, std::string_view command) {
      (void)ApplyCommand(entry.id(), command);
    });
    return applier_->EndBatch(entry.id());
  }
  const std::string_view command =
      entry.type == raft::EntryType::kNormal ? CommandIn(entry.data) : std::string_view();
  if (command.empty()) return applier_->Skip(entry.id());
  (void)ApplyCommand(entry.id(), command);
}

Status KeptState::ApplyCommand(raft::EntryId id, std::string_view command) {
  auto reply = applier_->Apply(id, command, false);
  while (!reply.has_value()) reply = applier_->Continue();
  return reply->status();
}

}  // namespace cairn::offline

#include "src/program/offline/kept_state.h"

#include <algorithm>
#include <optional>
#include <string_view>
#include <utility>

#include "src/program/config/memory.h"
#include "src/raft/conf_change/conf_change.h"
#include "src/replication/replica/command_tag.h"
#include "src/replication/wal/recovery.h"
#include "src/store/mvcc/files/files_home.h"
#include "src/store/mvcc/files/no_files.h"

namespace cairn::offline {
namespace {

// Effectively unlimited, because a full window would be written to the files.
constexpr size_t kEndless = size_t{1} << 40;
// The store is asked for its memory use once for this many bytes of entries, because each time
// costs as much as applying a small entry.
constexpr uint64_t kBetweenLooks = 1 << 20;
constexpr uint64_t kEntryBytes = 100;  // overhead of an entry besides its data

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

}  // namespace

KeptState::KeptState(env::Env env, const OfflineFolder& folder, const datadir::Identity& identity,
                     std::unique_ptr<mvcc::Store> store)
    : env_(env),
      log_folder_(LogFolder(folder)),
      group_(folder.group),
      most_bytes_(folder.memory / 4),
      store_(std::move(store)),
      cluster_(identity.cluster, *store_, identity.first_members),
      alarms_(*store_),
      directory_(*store_),
      lessor_(*store_),
      // Also accepts a version that members only rehearse.
      versions_(*store_, {version::kFirst, version::kRehearsal}),
      machine_(*store_, cluster_, alarms_, directory_, lessor_, versions_),
      applier_(*store_, cluster_, machine_, identity.self) {}

Result<std::unique_ptr<KeptState>> KeptState::Open(env::Env env, const OfflineFolder& folder,
                                                   const Inspection& found) {
  auto files = OpenFiles(env, folder, found);
  if (!files.ok()) return files.status();
  mvcc::StoreOptions options;
  options.window_bytes = kEndless;
  const config::Memory memory = config::ShareMemory(folder.memory);
  options.key_table_bytes = memory.key_table;
  options.value_cache_bytes = memory.value_cache;
  options.rebuilds_latest = false;  // nothing may be written before the operator has agreed
  auto store = mvcc::Store::Open(env.executor, *std::move(files), options);
  if (!store.ok()) return store.status();
  std::unique_ptr<KeptState> state(new KeptState(env, folder, found.identity, *std::move(store)));
  if (Status s = state->lessor_.Load(); !s.ok()) return s;
  return state;
}

void KeptState::Apply(LogIndex last) {
  const LogIndex first = store_->applied().index.Next();
  if (first > last) return;
  const auto log = wal::Recover(env_.files, log_folder_, /*without_data=*/true);
  if (!log.ok()) return;
  uint64_t since_look = 0;
  (void)wal::VisitEntries(env_.files, log_folder_, *log, group_, first, last,
                          [&](const raft::Entry& entry) {
                            since_look += entry.data.size() + kEntryBytes;
                            if (since_look >= std::min(kBetweenLooks, most_bytes_)) {
                              if (store_->stats().window_bytes >= most_bytes_) return false;
                              since_look = 0;
                            }
                            ApplyOne(entry);
                            return store_->applied().index == entry.index;
                          });
}

void KeptState::ApplyOne(const raft::Entry& entry) {
  if (entry.type == raft::EntryType::kConfChange) {
    const auto change = raft::conf_change::Decode(entry.data);
    if (!change.ok()) return;
    (void)applier_.ApplyConf(entry.id(), change->conf, CommandIn(change->context), false);
    return;
  }
  const std::string_view command =
      entry.type == raft::EntryType::kNormal ? CommandIn(entry.data) : std::string_view();
  if (command.empty()) return applier_.Skip(entry.id());
  auto reply = applier_.Apply(entry.id(), command, false);
  while (!reply.has_value()) reply = applier_.Continue();
}

}  // namespace cairn::offline

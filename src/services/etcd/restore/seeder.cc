#include "src/services/etcd/restore/seeder.h"

#include <absl/strings/str_replace.h>

#include <optional>
#include <utility>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/log.h"
#include "src/base/quoted.h"
#include "src/cluster/apply/skip.h"
#include "src/cluster/archive/state.h"
#include "src/cluster/member/groups/group_folders.h"
#include "src/env/worker.h"
#include "src/services/etcd/restore/backup_file.h"
#include "src/services/etcd/restore/backup_history.h"
#include "src/services/etcd/restore/close_store.h"
#include "src/services/etcd/restore/freezer.h"
#include "src/services/etcd/restore/without_keys.h"
#include "src/store/mvcc/files/files_home.h"

namespace cairn::etcd::restore {
namespace {

constexpr env::Duration kUploadTimeout = env::seconds(30);
// History takes a sixteenth of this. The rest of the memory is the member's.
constexpr uint64_t kSeedMemory = 512 << 20;

Status UnknownUpload() {
  return {StatusCode::kAborted, "the member has dropped this upload; try again"};
}

// Other users and roles stay as they are.
void CloseWithRoot(const std::string& password_hash, BackupRecords* records) {
  const std::string root(auth::kRoot);
  std::erase_if(records->users, [&](const auto& user) { return user.name == root; });
  records->users.push_back({.name = root,
                            .password_hash = password_hash,
                            .no_password = password_hash.empty(),
                            .roles = {root}});
  records->auth.enabled = true;
  records->auth.revision += 1;
}

// The users of a default store are those of a cluster. As a store's own, removed ones would return,
// and `cairn user rm` would not reach the others.
void DropUsers(mvcc::Store& store) {
  std::vector<std::string> keys = {std::string(auth::kStateKey), std::string(auth::kClosedKey)};
  for (const std::string_view prefix : {auth::kUserPrefix, auth::kRolePrefix})
    store.VisitSystem(prefix,
                      [&](std::string_view key, std::string_view) { keys.emplace_back(key); });
  mvcc::WriteTxn& txn = store.Begin({Term(1), store.applied().index.Next()});
  for (const std::string& key : keys) txn.EraseSystem(key);
  txn.Commit();
}

Status NotOneStore() {
  return Invalid("the file must hold one store of the new store's kind; use a newer `cairn`");
}

}  // namespace

// While it is busy, a step on the worker may use it.
struct Seeder::Job {
  std::string BackupPath() const { return folder + "/backup"; }

  Status Append(env::FileSystem& system, std::string_view bytes) {
    if (Status s = system.CreateDirectories(folder); !s.ok()) return s;
    auto file = system.Open(BackupPath(), env::OpenMode::kCreate);
    if (!file.ok()) return file.status();
    return (*file)->WriteAt(std::exchange(size, size + bytes.size()), {&bytes, 1});
  }

  Status OpenFiles(env::FileSystem& system, const member::FilesKind& kind) {
    auto place = mvcc::FilesHome::Open(system, folder);
    if (!place.ok()) return place.status();
    home.emplace(*std::move(place));
    auto opened = kind.open(system, home->incoming());
    if (!opened.ok()) return opened.status();
    files = *std::move(opened);
    return OkStatus();
  }

  // The client has cut one store out of a file of `cairn backup`. It has all its records already.
  Status WriteArchived(env::FileSystem& system, const member::FilesKind& kind,
                       const Options& options) {
    const auto file = system.Open(BackupPath(), env::OpenMode::kRead);
    if (!file.ok()) return file.status();
    if (Status s = system.Remove(BackupPath()); !s.ok()) return s;
    auto reader = archive::Reader::Open(BackupPath(), archive::InputOf(**file));
    if (!reader.ok()) return reader.status();
    const auto first = reader->NextStore();
    if (!first.ok()) return first.status();
    // The backup of a sharded store is that of a plain one.
    const bool was_sharded = *first && (*first)->kind() == placement::kShardedKind;
    if (!*first || (was_sharded ? placement::kEtcdKind : (*first)->kind()) != options.kind)
      return NotOneStore();
    if (Status s = OpenFiles(system, kind); !s.ok()) return s;
    const auto state = archive::LoadState(*reader, *files, options.bump_revision);
    if (!state.ok()) return state.status();
    // The state tells whether the store is open, and CloseWithRoot goes on from it.
    std::string record;
    const Result<bool> has_users = files->Get(
        mvcc::Family::kSystem, mvcc::kSystemRecordPrefix + std::string(auth::kStateKey), &record);
    if (!has_users.ok()) return has_users.status();
    if (*has_users) records.auth = auth::DecodeState(record);
    was_default = (*first)->name() == placement::kDefaultStore;
    const auto second = reader->NextStore();
    return second.ok() && *second ? NotOneStore() : second.status();
  }

  Status WriteKeys(env::FileSystem& system, const member::FilesKind& kind, const Options& options) {
    if (upload == 0) return OpenFiles(system, kind);
    if (archive::IsArchive(system, BackupPath())) return WriteArchived(system, kind, options);
    if (options.kind != placement::kEtcdKind) return NotOneStore();
    const auto backup = BackupFile::Open(system, BackupPath(), options.check_hash);
    if (!backup.ok()) return backup.status();
    if (Status s = system.Remove(BackupPath()); !s.ok()) return s;
    auto read = ReadBackupRecords(backup->database());
    if (!read.ok()) return backup->Explain(read.status());
    records = *std::move(read);
    DropFreeze(&records.alarms);
    if (Status s = OpenFiles(system, kind); !s.ok()) return s;
    history.emplace(*files, kSeedMemory, seed);
    if (Status s = history->Load(backup->database(), records.compacted_revision); !s.ok())
      return backup->Explain(s);
    return backup->Explain(history->Finish(records, options.bump_revision).status());
  }

  Status PutInPlace(env::FileSystem& system, raft::EntryId last) {
    if (Status s = system.SyncDirectory(home->incoming()); !s.ok()) return s;
    if (Status s = home->Switch(last); !s.ok()) return s;
    return env::SyncFoldersAbove(system, folder);
  }

  // This job is done and in place. `other` gets its state, without the keys.
  Status FillRoot(env::FileSystem& system, const member::FilesKind& kind, raft::EntryId last,
                  Job& other) {
    const auto whole = kind.open_to_read(system, home->current());
    if (!whole.ok()) return whole.status();
    if (Status s = other.OpenFiles(system, kind); !s.ok()) return s;
    if (Status s = CopyWithoutKeys(**whole, *other.files, root_skips); !s.ok()) return s;
    other.files.reset();
    return other.PutInPlace(system, last);
  }

  uint64_t upload = 0, seed = 0, root_seed = 0, size = 0;
  std::string folder;
  bool busy = false;
  bool was_default = false;  // the saved store
  bool root_skips = false;
  BackupRecords records;
  std::optional<mvcc::FilesHome> home;
  std::unique_ptr<mvcc::SortedFiles> files;  // until the store owns them
  std::optional<History> history;
  std::optional<env::Routine<Status>> making;
};

Seeder::Seeder(env::Env env, std::string groups_folder, member::FilesKind kind)
    : env_(env), groups_folder_(std::move(groups_folder)), kind_(std::move(kind)) {}

Seeder::~Seeder() = default;

Status Seeder::Begin(uint64_t upload) {
  if (busy()) {
    return {StatusCode::kResourceExhausted,
            "this member receives another backup; try again in a minute, or ask another member"};
  }
  job_ = std::make_unique<Job>();
  job_->upload = upload;
  job_->seed = env_.executor.random().Next() | 1;
  job_->folder = member::SeedFolder(groups_folder_, job_->seed);
  return OkStatus();
}

bool Seeder::Awaits(uint64_t upload) const {
  return job_ != nullptr && job_->upload == upload && !job_->busy;
}

env::Worker& Seeder::worker() {
  if (worker_ == nullptr) worker_ = env_.executor.NewWorker("restore", env::Priority::kOrdinary);
  return *worker_;
}

void Seeder::Write(uint64_t upload, uint64_t offset, std::string bytes, Written done) {
  if (Status s = offset == 0 ? Begin(upload) : OkStatus(); !s.ok()) return done(s);
  if (!Awaits(upload) || offset != job_->size) return done(UnknownUpload());
  job_->busy = true;
  timer_.Cancel();
  env::OnWorker(
      worker(), [this, piece = std::move(bytes)] { return job_->Append(env_.files, piece); },
      [this, upload, tell = std::move(done)](const Status& status) mutable {
        job_->busy = false;
        timer_.After(kUploadTimeout, [this, upload] { Drop(upload); });
        if (!status.ok()) Drop(upload);
        tell(status);
      });
}

void Seeder::Build(uint64_t upload, const Options& options, Built done) {
  if (Status s = upload == 0 ? Begin(upload) : OkStatus(); !s.ok()) return done(s);
  if (!Awaits(upload)) return done(UnknownUpload());
  job_->busy = true;
  if (options.sharded) job_->root_seed = env_.executor.random().Next() | 1;
  timer_.Cancel();
  job_->making.emplace(MakeSeed(options)).Start([this, tell = std::move(done)]() mutable {
    Finish(std::move(tell));
  });
}

env::Routine<Status> Seeder::MakeSeed(Options options) {
  const auto write_keys = [this, options] {
    Status s = job_->WriteKeys(env_.files, kind_, options);
    return s.ok() && options.skips && !options.sharded ? apply::MarkSkipDue(*job_->files) : s;
  };
  const Status written = co_await env::OnWorker(worker(), write_keys);
  if (!written.ok()) co_return written;

  // Leases, alarms and users.
  auto store = mvcc::Store::Open(env_.executor, std::move(job_->files), {});
  if (!store.ok()) co_return store.status();
  const bool loses_guard = job_->was_default && job_->records.auth.enabled;
  if (job_->was_default) job_->records.auth = {};
  if (!options.root_hash.empty()) {
    CloseWithRoot(options.root_hash, &job_->records);
  } else if (loses_guard && options.cluster_root_hash) {
    CloseWithRoot(*options.cluster_root_hash, &job_->records);
  }
  if (job_->was_default) DropUsers(**store);
  job_->root_skips = options.skips && options.sharded;
  const LeasedKeys none;
  WriteRecords(job_->records, job_->history ? job_->history->leased_keys() : none, **store);
  job_->history.reset();
  const auto put_in_place = [this, last = (*store)->applied()] { return PutInPlace(last); };
  const Status flushed = co_await FlushAndClose(env_.executor, *std::move(store));
  if (!flushed.ok()) co_return flushed;
  co_return co_await env::OnWorker(worker(), put_in_place);
}

Status Seeder::PutInPlace(raft::EntryId last) {
  if (Status s = job_->PutInPlace(env_.files, last); !s.ok() || job_->root_seed == 0) return s;
  Job root;
  root.folder = member::SeedFolder(groups_folder_, job_->root_seed);
  return job_->FillRoot(env_.files, kind_, last, root);
}

void Seeder::Finish(Built done) {
  const Status status = job_->making->result();
  const Seed seed{job_->seed, job_->records.auth.enabled, job_->root_seed};
  // The user knows the file by another name.
  const std::string why =
      absl::StrReplaceAll(status.message(), {{Quoted(job_->BackupPath()), "the file"}});
  job_.reset();
  if (status.ok()) return done(seed);
  Remove(seed.number);
  Remove(seed.root);
  done(Status(status.code(), why));
}

void Seeder::Drop(uint64_t upload) {
  if (!Awaits(upload)) return;
  timer_.Cancel();
  Remove(std::exchange(job_, nullptr)->seed);
}

void Seeder::Remove(uint64_t seed) {
  if (seed == 0) return;
  env::OnWorker(
      worker(),
      [this, seed] {
        return env::RemoveTree(env_.files, member::SeedFolder(groups_folder_, seed));
      },
      [](const Status& status) {
        if (!status.ok()) log::Warn("cannot remove an unused backup", {{"error", status}});
      });
}

}  // namespace cairn::etcd::restore

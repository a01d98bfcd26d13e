#include "src/program/cli/backup_command.h"

#include <cstdio>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/archive/file.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/file.h"
#include "src/program/cli/backup_output.h"
#include "src/program/cli/backup_sources.h"
#include "src/program/cli/services.h"
#include "src/services/backup/repository/needed_key.h"
#include "src/services/backup/transfer/save.h"
#include "src/services/backup/transfer/store_fetcher.h"
#include "src/services/frontend/client/output.h"

namespace cairn::cli {
namespace {

void WarnOfLostKey(const backup::NeededKey& key, backup::Cluster& cluster) {
  if (Status s = key.CheckKept(); !s.ok()) cluster.Report("cairn: warning: " + s.message());
}

class FileBackup final : private backup::PieceSink {
 public:
  explicit FileBackup(BackupOutput& output) : output_(output) {}

  // Returns the kinds of the stores that it has saved.
  Result<std::vector<std::string>> Run(backup::Cluster& cluster) {
    using backup::FetchedStore;
    backup::StoreFetcher fetcher(cluster, /*held=*/false);
    const Result<cairnpb::BackupPlan> plan = fetcher.Plan();
    if (!plan.ok()) return plan.status();
    if (Status s = output_.Write(writer_.Begin(plan->head())); !s.ok()) return s;
    std::vector<std::string> saved;
    for (int place = 0; place < plan->sources_size(); ++place) {
      const Result<FetchedStore> got = fetcher.Fetch(*plan, place, *this);
      if (!got.ok()) return got.status();
      if (got->outcome == FetchedStore::kUnreadable) {
        return Status(StatusCode::kUnavailable,
                      got->text + (place == 0 ? "" : ". With --repository, the rest is saved"));
      }
      if (got->outcome == FetchedStore::kSaved)
        saved.push_back(plan->sources(place).store().kind());
    }
    if (Status s = output_.Write(writer_.End()); !s.ok()) return s;
    if (Status s = output_.Finish(); !s.ok()) return s;
    fetcher.NoteDone();
    WarnOfLostKey(key_, cluster);
    return saved;
  }

 private:
  Status Begin(const cairnpb::BackupStore& store) override {
    before_ = writer_;
    size_before_ = output_.size();
    return output_.Write(writer_.Store(store));
  }
  Status Add(std::string_view piece) override {
    key_.AddPiece(piece);
    return output_.Write(writer_.Piece(piece));
  }
  Status Undo(const std::string& why) override {
    if (output_.is_pipe()) return {StatusCode::kAborted, why};
    writer_ = before_;
    return output_.CutTo(size_before_);
  }

  BackupOutput& output_;
  archive::Writer writer_, before_;  // the second is from before the current store
  uint64_t size_before_ = 0;
  backup::NeededKey key_;
};

int BackUpToFile(backup::Cluster& cluster, const std::string& path) {
  env::posix::PosixFileSystem files;
  BackupOutput output(files);
  const Status opened = output.Open(path);
  const Result<std::vector<std::string>> stores =
      opened.ok() ? FileBackup(output).Run(cluster) : opened;
  if (!stores.ok()) return client::Failed(stores.status());
  std::fprintf(output.is_pipe() ? stderr : stdout, "saved %s in %s: %s\n%s",
               monitor::Counted(stores->size(), "store", "stores").c_str(), Quoted(path).c_str(),
               monitor::Size(output.size()).c_str(),
               NotesOn(*stores, &frontend::OutsideData::after_backup).c_str());
  return 0;
}

Result<int> BackUpToRepository(backup::Cluster& cluster, const frontend::Invocation& call) {
  const Result<uint64_t> rate = ReadRate(call);
  if (!rate.ok()) return rate.status();
  const Result<backup::Access> access = ReadAccess(call);
  if (!access.ok()) return access.status();
  // A wrong endpoint or login should leave no empty repository.
  if (const auto plan = backup::StoreFetcher(cluster, /*held=*/true).Plan(); !plan.ok())
    return client::Failed(plan.status());
  const auto repository = OpenRepository(*access, backup::Repository::Mode::kOpenOrCreate);
  if (!repository.ok()) return client::Failed(repository.status());
  if ((*repository)->is_new()) {
    cluster.Report(access->passphrase.empty()
                       ? "created a repository without encryption"
                       : "created an encrypted repository; keep a copy of its key elsewhere");
  }
  const auto made = backup::Save(cluster, **repository, {*rate, call.On("full")});
  if (!made.ok()) return client::Failed(made.status());
  frontend::Say("saved backup " + std::to_string(made->id.number) + " in " + Quoted(access->place) +
                ": " + monitor::Counted(made->stores.size(), "store", "stores") + ", " +
                monitor::Size(made->bytes) + "; it adds " + monitor::Size(made->added_bytes));
  WarnOfLostKey(backup::NeededKey::Of(**repository, *made), cluster);
  if (made->whole()) return 0;
  return client::Failed(
      {StatusCode::kUnavailable, "it lacks " + GapsOf(*made) + "; see `cairn status`"});
}

Result<int> RunBackup(const frontend::Invocation& call) {
  if (Status s = CheckRepositoryFlags(call); !s.ok()) return s;
  const bool to_repository = call.Has("repository");
  const std::string path = Join(call.operands, "");
  if (to_repository && !call.operands.empty())
    return Invalid(
        "give a file or --repository, not both; `cairn repository` lists, checks and prunes");
  if (!to_repository && path.empty())
    return Invalid("give --repository=PLACE, or one FILE to write, or - for the standard output");
  const auto cluster = ReachCluster(call, /*retries=*/to_repository);
  if (!cluster.ok()) return cluster.status();
  return to_repository ? BackUpToRepository(**cluster, call) : BackUpToFile(**cluster, path);
}

}  // namespace

frontend::Command BackupCommand() {
  return {
      "backup",
      frontend::Task::kRecovery,
      "save a running cluster in a repository, or its stores in one file",
      R"(A backup has all stores with their users, and every write that was acknowledged before
the command began. `cairn restore` reads it. With authentication on, this needs the role root of
the default store.

A repository also gets the bytes of objects and files, and only what it lacks. For S3, set
AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and perhaps AWS_REGION.

A FILE has the names of objects and files, but not their bytes, except for some small writes.
With - as FILE, it goes to the standard output. See docs/operating/backup.md.)",
      {{"", "[FILE]", "", RunBackup}},
      {{"",
        {frontend::kRepositoryFlag,
         frontend::kEncryptionKeyFlag,
         frontend::kCredentialsFlag,
         kLimitRateFlag,
         {"full", "", "write everything again, and rely on no earlier backup"}}},
       client::ConnectionFlags()},
      "cairn backup --repository=/mnt/backups --encryption-key-file=backup.key",
      R"(0 if everything is saved. 1 if not; the message says why. A repository still gets what can be
read, and an older FILE stays as it was. 2 if a flag is wrong.)"};
}

}  // namespace cairn::cli

#include "src/operations/backups/commands/backup_command.h"

#include <cstdio>
#include <vector>

#include "src/base/invalid.h"
#include "src/base/text.h"
#include "src/cluster/archive/file.h"
#include "src/cluster/monitor/words.h"
#include "src/env/posix/file.h"
#include "src/objects/node/store_kind.h"
#include "src/operations/backups/commands/backup_output.h"
#include "src/operations/backups/commands/backup_sources.h"
#include "src/operations/backups/repository/needed_key.h"
#include "src/operations/backups/transfer/attached_bytes.h"
#include "src/operations/backups/transfer/save.h"
#include "src/operations/backups/transfer/store_fetcher.h"
#include "src/operations/offline/outside_data.h"
#include "src/services/frontend/client/output.h"

namespace cairn::backup {
namespace {

void WarnOfLostKey(const NeededKey& key, Cluster& cluster) {
  if (Status s = key.CheckKept(); !s.ok()) cluster.Report("cairn: warning: " + s.message());
}

class FileBackup final : private PieceSink {
 public:
  FileBackup(Cluster& cluster, BackupOutput& output, bool wants_bytes)
      : cluster_(cluster),
        output_(output),
        wants_bytes_(wants_bytes),
        // Without the bytes, the members hold them, and for long.
        fetcher_(cluster, /*held=*/wants_bytes),
        hold_(cluster, RandomNumber()) {}

  Status Run() {
    const Result<cairnpb::BackupPlan> plan = fetcher_.Plan();
    if (!plan.ok()) return plan.status();
    const bool has_bytes = HasBytes(*plan) && wants_bytes_;
    is_whole_ = has_bytes || !HasBytes(*plan);
    if (const Status held = has_bytes ? hold_.Begin().status() : OkStatus(); !held.ok()) {
      return {held.code(), "objects and files cannot be saved: " + held.message() +
                               ". With --repository, the rest is saved"};
    }
    if (Status s = output_.Write(writer_.Begin(plan->head(), has_bytes)); !s.ok()) return s;
    for (int place = 0; place < plan->sources_size(); ++place) {
      if (Status s = SaveStore(*plan, place); !s.ok()) return s;
    }
    if (Status s = has_bytes ? SaveBytes() : OkStatus(); !s.ok()) return s;
    if (Status s = output_.Write(writer_.End()); !s.ok()) return s;
    if (Status s = output_.Finish(); !s.ok()) return s;
    if (is_whole_) fetcher_.NoteDone();
    WarnOfLostKey(key_, cluster_);
    return OkStatus();
  }

  std::string Describe(const std::string& path, std::span<const frontend::Service> services) const {
    std::string told = "saved " + monitor::Counted(kinds_.size(), "store", "stores") + " in " +
                       Quoted(path) + ": " + monitor::Size(output_.size()) + "\n";
    if (hold_.holds()) told += "It also has the bytes of all objects and files.\n";
    if (is_whole_) return told;
    return told + offline::NotesOn(services, kinds_, &frontend::OutsideData::after_backup) +
           "`cairn status` does not count this file as a backup of the cluster.\n";
  }

 private:
  Status SaveStore(const cairnpb::BackupPlan& plan, int place) {
    const std::string& kind = plan.sources(place).store().kind();
    if (kind == objects::kStoreName && hold_.holds()) {
      if (Status s = hold_.Renew(); !s.ok()) return s;
      old_trash_ = hold_.old_trash();
    }
    const Result<FetchedStore> got = fetcher_.Fetch(plan, place, *this);
    if (!got.ok()) return got.status();
    if (got->outcome == FetchedStore::kUnreadable) {
      return {StatusCode::kUnavailable,
              got->text + (place == 0 ? "" : ". With --repository, the rest is saved")};
    }
    if (got->outcome == FetchedStore::kSaved) kinds_.push_back(kind);
    return OkStatus();
  }

  Status SaveBytes() {
    return AttachBytes(cluster_, hold_, old_trash_,
                       [this](std::string_view name, std::string_view bytes) {
                         return output_.Write(writer_.Attachment(name, bytes));
                       });
  }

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
  Status Tick() override { return hold_.RenewIfDue(); }

  Cluster& cluster_;
  BackupOutput& output_;
  const bool wants_bytes_;
  StoreFetcher fetcher_;
  BytesHold hold_;
  blockspb::OldTrash old_trash_;
  archive::Writer writer_, before_;  // the second is from before the current store
  uint64_t size_before_ = 0;
  NeededKey key_;
  std::vector<std::string> kinds_;  // of the stores that it has saved
  bool is_whole_ = false;
};

int BackUpToFile(Cluster& cluster, const std::string& path, const frontend::Invocation& call) {
  env::posix::PosixFileSystem files;
  BackupOutput output(files);
  if (Status s = output.Open(path); !s.ok()) return client::Failed(s);
  FileBackup saving(cluster, output, !call.On("without-bytes"));
  if (Status s = saving.Run(); !s.ok()) return client::Failed(s);
  std::fputs(saving.Describe(path, call.services()).c_str(), output.is_pipe() ? stderr : stdout);
  return 0;
}

Result<int> BackUpToRepository(Cluster& cluster, const frontend::Invocation& call) {
  const Result<uint64_t> rate = ReadRate(call);
  if (!rate.ok()) return rate.status();
  const Result<Access> access = ReadAccess(call);
  if (!access.ok()) return access.status();
  // A wrong endpoint or login should leave no empty repository.
  if (const auto plan = StoreFetcher(cluster, /*held=*/true).Plan(); !plan.ok())
    return client::Failed(plan.status());
  const auto repository = OpenRepository(*access, Repository::Mode::kOpenOrCreate);
  if (!repository.ok()) return client::Failed(repository.status());
  if ((*repository)->is_new()) {
    cluster.Report(access->passphrase.empty()
                       ? "created a repository without encryption"
                       : "created an encrypted repository; keep a copy of its key elsewhere");
  }
  const auto made = Save(cluster, **repository, {*rate, call.On("full")});
  if (!made.ok()) return client::Failed(made.status());
  frontend::Say("saved backup " + std::to_string(made->id.number) + " in " + Quoted(access->place) +
                ": " + monitor::Counted(made->stores.size(), "store", "stores") + ", " +
                monitor::Size(made->bytes) + "; it adds " + monitor::Size(made->added_bytes));
  WarnOfLostKey(NeededKey::Of(**repository, *made), cluster);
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
  if (to_repository && call.On("without-bytes"))
    return Invalid("--without-bytes needs a FILE; a repository always gets the bytes");
  const auto cluster = ReachCluster(call, /*retries=*/to_repository);
  if (!cluster.ok()) return cluster.status();
  return to_repository ? BackUpToRepository(**cluster, call) : BackUpToFile(**cluster, path, call);
}

}  // namespace

frontend::Command BackupCommand() {
  return {
      "backup",
      frontend::Task::kRecovery,
      "save a running cluster in a repository, or in one file",
      R"(A backup has all stores with their users, the bytes of objects and files, and every write that
was acknowledged before the command began. `cairn restore` reads it. With authentication on, this
needs the role root of the default store.

A repository gets only what it lacks. A new one needs a key, or --plain. For S3, set
AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and perhaps AWS_REGION.

A FILE gets everything each time, and is not encrypted. With - as FILE, it goes to the standard
output. See docs/operating/backup.md.)",
      {{"", "[FILE]", "", RunBackup}},
      {{"",
        {frontend::kRepositoryFlag,
         frontend::kEncryptionKeyFlag,
         kPlainFlag,
         frontend::kCredentialsFlag,
         kLimitRateFlag,
         {"full", "", "write everything again, and rely on no earlier backup"},
         {"without-bytes", "",
          "leave the bytes of objects and files out of FILE; a restore then needs the old disks"}}},
       client::ConnectionFlags()},
      "cairn backup --repository=/mnt/backups --encryption-key-file=backup.key",
      R"(0 if everything is saved. 1 if not; the message says why. A repository still gets what can be
read, and an older FILE stays as it was. 2 if a flag is wrong.)"};
}

}  // namespace cairn::backup

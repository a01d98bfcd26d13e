#include "src/services/etcd/restore/restore.h"

#include <optional>
#include <string_view>
#include <utility>

#include "src/base/quoted.h"
#include "src/cluster/apply/skip.h"
#include "src/services/etcd/restore/backup_file.h"
#include "src/services/etcd/restore/freezer.h"

namespace cairn::etcd::restore {
namespace {

// Must change whenever a program makes another state of the same backup.
constexpr std::string_view kOriginSalt = "cairn: a restored state whose users close the cluster";

class Restoring : public std::enable_shared_from_this<Restoring> {
 public:
  Restoring(env::Env env, datadir::RestoreOptions options, RestoreDone done)
      : env_(env),
        options_(std::move(options)),
        member_(env, options_.folder, options_.identity),
        done_(std::move(done)) {}

  void Start() {
    if (Status s = ReadBackup(); !s.ok()) return Finish(s);
    member_.Begin([this](const Status& begun) {
      if (Status s = begun.ok() ? WriteState() : begun; !s.ok()) Finish(s);
    });
  }

 private:
  // Before anything is written.
  Status ReadBackup() {
    if (Status s = member_.Check(); !s.ok()) return s;
    auto backup = BackupFile::Open(env_.files, options_.backup, options_.check_hash);
    if (!backup.ok()) return backup.status();
    backup_.emplace(*std::move(backup));
    auto records = ReadBackupRecords(backup_->database());
    if (!records.ok()) return backup_->Explain(records.status());
    records_ = *std::move(records);
    was_frozen_ = DropFreeze(&records_.alarms);
    const auto hash = backup_->Hash(kOriginSalt);
    if (hash.ok())
      origin_ = *hash + std::to_string(options_.bump_revision) + (options_.skips ? ",skips" : "");
    return hash.status();
  }

  Status WriteState() {
    History& history = member_.history();
    if (Status s = history.Load(backup_->database(), records_.compacted_revision); !s.ok()) {
      return backup_->Explain(s);
    }
    const auto point = history.Finish(records_, options_.bump_revision);
    if (!point.ok()) return backup_->Explain(point.status());
    if (Status s = options_.skips ? apply::MarkSkipDue(member_.files()) : OkStatus(); !s.ok())
      return s;
    member_.Finish(records_, *point, origin_, [this](const Status& status) { Finish(status); });
    return OkStatus();
  }

  void Finish(Status status) {
    if (!status.ok()) member_.Abandon();
    env_.executor.Post([weak = weak_from_this(), status = std::move(status)] {
      const auto self = weak.lock();
      if (self == nullptr) return;
      if (!status.ok()) return self->done_(status);
      self->done_(Restored{self->member_.summary(), self->options_.backup, self->was_frozen_});
    });
  }

  env::Env env_;
  const datadir::RestoreOptions options_;
  FilledMember member_;
  RestoreDone done_;
  std::optional<BackupFile> backup_;
  BackupRecords records_;
  bool was_frozen_ = false;
  std::string origin_;
};

}  // namespace

std::string Describe(const Restored& restored) {
  const MemberSummary& summary = restored;
  std::string out = "restored " + Quoted(restored.backup) + ": " + Describe(summary);
  if (restored.was_frozen)
    out += "The etcd was frozen by `cairn migrate`. The new cluster is not, and takes writes.\n";
  return out +
         "This file holds one store. It leaves out any other stores and ZooKeeper's tree; "
         "`cairn backup` saves them all.\n" +
         NextSteps(restored.identity);
}

std::shared_ptr<void> Restore(env::Env env, datadir::RestoreOptions options, RestoreDone done) {
  auto restoring = std::make_shared<Restoring>(env, std::move(options), std::move(done));
  restoring->Start();
  return restoring;
}

}  // namespace cairn::etcd::restore

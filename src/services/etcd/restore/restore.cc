#include "src/services/etcd/restore/restore.h"

#include <string_view>
#include <utility>

#include "src/base/quoted.h"
#include "src/cluster/datadir/start_work.h"
#include "src/services/etcd/restore/backup_file.h"
#include "src/services/etcd/restore/freezer.h"

namespace cairn::etcd::restore {
namespace {

// Must change whenever a program makes another state of the same backup.
constexpr std::string_view kOriginSalt = "cairn: a restored state whose users close the cluster";

Result<ClusterId> RestoredCluster(const BackupFile& backup,
                                  const datadir::RestoreOptions& options) {
  if (options.keeps_cluster_id) return options.identity.cluster;
  const auto hash = backup.Hash(kOriginSalt);
  if (!hash.ok()) return hash.status();
  return datadir::ClusterWithData(
      options.identity.cluster,
      *hash + std::to_string(options.bump_revision) + (options.skips ? ",skips" : ""));
}

env::Routine<Result<Restored>> FillFromBackup(env::FileSystem& files,
                                              const datadir::RestoreOptions& options,
                                              FilledMember& member) {
  if (Status s = member.Check(); !s.ok()) co_return s;
  const auto backup = BackupFile::Open(files, options.backup, options.check_hash);
  if (!backup.ok()) co_return backup.status();
  auto records = ReadBackupRecords(backup->database());
  if (!records.ok()) co_return backup->Explain(records.status());
  const bool was_frozen = DropFreeze(&records->alarms);
  const Result<ClusterId> cluster = RestoredCluster(*backup, options);
  if (!cluster.ok()) co_return cluster.status();

  if (Status s = member.Begin(); !s.ok()) co_return s;
  if (Status s = member.history().Load(backup->database(), records->compacted_revision); !s.ok())
    co_return backup->Explain(s);
  const auto point = member.history().Finish(*records, options.bump_revision);
  if (!point.ok()) co_return backup->Explain(point.status());
  const auto made = co_await member.Finish(*records, *point, *cluster, options.skips);
  if (!made.ok()) co_return made.status();
  const Restored restored{*made, options.backup, was_frozen};
  co_return restored;
}

env::Routine<Result<Restored>> RestoreOrAbandon(env::Env env, datadir::RestoreOptions options) {
  FilledMember member(env, options.folder, options.identity);
  Result<Restored> restored = co_await FillFromBackup(env.files, options, member);
  if (!restored.ok()) member.Abandon();
  co_return restored;
}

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
  return datadir::StartWork(env.executor, RestoreOrAbandon(env, std::move(options)),
                            std::move(done));
}

}  // namespace cairn::etcd::restore

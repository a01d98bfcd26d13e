#include "src/services/etcd/restore/conversion.h"

#include <absl/container/flat_hash_map.h>

#include <algorithm>
#include <optional>
#include <set>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/checksum.h"
#include "src/base/lifetime.h"
#include "src/base/log.h"
#include "src/base/text.h"
#include "src/cluster/datadir/folder_writer.h"
#include "src/cluster/datadir/identity.h"
#include "src/replication/wal/segment_files.h"
#include "src/services/etcd/backup/records.h"
#include "src/services/etcd/restore/backup_file.h"
#include "src/services/etcd/restore/backup_records.h"
#include "src/services/etcd/restore/etcd_log.h"
#include "src/services/etcd/restore/restore.h"

namespace cairn::etcd::restore {
namespace {

constexpr char kWorkFolder[] = "/converting";
constexpr char kFirstEtcdLog[] = "/0000000000000000-0000000000000000.wal";

// The names of our own segments have no hyphen.
bool IsEtcdLog(std::string_view name) {
  return name.ends_with(".wal") && name.find('-') != std::string_view::npos;
}

// A hash of what a database holds. Its bytes will not do: each run of the restoring tool may place
// the pages differently, and may carry an unfinished compaction further.
Result<uint64_t> HashOfContents(const bolt::Reader& database) {
  const auto records = ReadBackupRecords(database);
  if (!records.ok()) return records.status();
  const int64_t compacted = records->compacted_revision;
  auto hash = static_cast<uint64_t>(compacted);
  const auto add = [&](std::string_view key, std::string_view value) {
    hash = Checksum(key, value, hash);
    return OkStatus();
  };
  absl::flat_hash_map<uint64_t, uint64_t> kept;  // what the compaction leaves of each key
  const auto add_version = [&](std::string_view key, std::string_view value) {
    const std::optional<mvcc::Change> change = backup::DecodeChange(key, value);
    if (!change || change->revision.main >= compacted) (void)add(key, value);
    if (change && change->revision.main <= compacted) {
      kept[Checksum(change->kv.key)] = change->deleted ? 0 : Checksum(key, value, 0);
    }
    return OkStatus();
  };
  if (const auto s = database.Visit(backup::kKeyBucket, add_version); !s.ok()) return s.status();
  for (const auto& [key, version] : kept) hash += version;
  for (const std::string_view bucket :
       {backup::kLeaseBucket, backup::kAlarmBucket, backup::kAuthBucket, backup::kUsersBucket,
        backup::kRolesBucket}) {
    if (const auto s = database.Visit(bucket, add); !s.ok()) return s.status();
  }
  return hash;
}

class Conversion {
 public:
  Conversion(env::Env env, ConversionOptions config, datadir::OfflineFolder folder,
             absl::AnyInvocable<void(const Status&)> done)
      : env_(env),
        config_(std::move(config)),
        folder_(std::move(folder)),
        done_(std::move(done)),
        member_(config_.data_dir + "/member"),
        work_(config_.data_dir + kWorkFolder) {
    env_.executor.Post(lifetime_.Guard([this] { Start(); }));
  }

 private:
  env::FileSystem& files() { return env_.files; }
  bool LogIsElsewhere() const { return config_.wal_dir != member_ + "/wal"; }
  std::string DatabasePath() const { return member_ + "/snap/db"; }

  void Start() {
    if (!files().Exists(member_ + "/snap")) return End(PutInPlace());
    if (Status s = ReadIdentity(); !s.ok()) return End(s);
    if (Status s = Discard(); !s.ok()) return End(Explain(s));
    log::Info("converting the data directory that etcd's snapshot restore wrote",
              {{"data-dir", config_.data_dir}});
    if (Status s = JoinTheOthers(); !s.ok()) return End(Explain(s));
    datadir::RestoreOptions options;
    options.backup = DatabasePath();
    options.check_hash = false;  // the tool has checked the hash, and cut it off
    options.identity = identity_;
    options.keeps_cluster_id = true;
    options.folder = folder_;
    options.folder.data_dir = work_;
    options.folder.wal_dir = LogIsElsewhere() ? config_.wal_dir : "";
    restoring_ = Restore(env_, std::move(options),
                         [this](const Result<Restored>& made) { OnRestored(made); });
  }

  void OnRestored(const Result<Restored>& made) {
    restoring_.reset();
    if (!made.ok()) {
      (void)Discard();  // frees the disk; the next start tries again
      return End(Explain(made.status()));
    }
    if (Status s = Move(member_, work_ + "/etcd"); !s.ok()) return End(Explain(s));
    if (Status s = PutInPlace(); !s.ok()) return End(s);
    log::Info("converted the data directory",
              {{"revision", made->point.revision},
               {"keys", made->point.keys},
               {"members", datadir::ToString(identity_.first_members)}});
    for (const std::string& warning : made->warnings) log::Warn(warning);
    WarnOfFlags();
    End(OkStatus());
  }

  void End(const Status& status) {
    etcd_lock_.reset();
    done_(status);
  }

  // ---- What is there

  // The step after the conversion would remove whatever else is among etcd's files.
  Status RefuseOtherFiles() {
    for (const std::string folder : {"", "/snap", "/wal"}) {
      const auto names = files().List(member_ + folder);
      if (!names.ok() && files().Exists(member_ + folder)) return Explain(names.status());
      for (const std::string& name : names.ok() ? *names : std::vector<std::string>()) {
        const bool etcds = folder.empty() ? name == "snap" || name == "wal"
                                          : name == "db" || name.ends_with(".snap") ||
                                                name.ends_with(".tmp") || IsEtcdLog(name);
        if (etcds) continue;
        return Refusal("beside it " + Quoted(member_ + folder + "/" + name) +
                       "; move away what the restore did not write, or restore again into an empty "
                       "directory");
      }
    }
    return OkStatus();
  }

  // Also keeps out etcd, which locks the same file, and a second conversion.
  Result<EtcdRestore> LockAndReadLog() {
    std::vector<std::string> logs;
    for (const std::string& folder : std::set{config_.wal_dir, member_ + "/wal"}) {
      const auto names = files().List(folder);
      if (!names.ok() && files().Exists(folder)) return Explain(names.status());
      for (const std::string& name : names.ok() ? *names : std::vector<std::string>()) {
        if (IsEtcdLog(name)) logs.push_back(folder + "/" + name);
      }
    }
    if (logs.empty()) return NotRestored("its log is not in " + Quoted(config_.wal_dir));
    if (logs.size() > 1 || !logs[0].ends_with(kFirstEtcdLog)) {
      return NotRestored("etcd has run there");
    }
    auto lock = files().Lock(logs[0]);
    if (lock.status().code() == StatusCode::kUnavailable) {
      return Refusal("it is in use by another process; stop that first");
    }
    if (!lock.ok()) return Explain(lock.status());
    etcd_lock_ = *std::move(lock);
    const auto file = files().Open(logs[0], env::OpenMode::kRead);
    if (!file.ok()) return Explain(file.status());
    std::string bytes(kEtcdLogBytesToRead, '\0');
    if (const auto read = (*file)->ReadAt(0, bytes); !read.ok()) return Explain(read.status());
    auto restore = ReadEtcdRestoreLog(bytes);
    return restore.ok() ? restore : NotRestored(restore.status().message());
  }

  Status ReadIdentity() {
    auto restore = LockAndReadLog();
    if (!restore.ok()) return restore.status();
    if (Status s = RefuseOtherFiles(); !s.ok()) return s;
    std::vector<membership::Member>& members = restore->members;
    membership::Member& self = *std::ranges::find(members, restore->self, &membership::Member::id);
    // Most runbooks for one member give the tool no name. etcd then takes that of the flags too.
    if (config_.name_given && config_.name != self.name) {
      if (std::ranges::count(members, config_.name, &membership::Member::name) > 0) {
        return Refusal("that was restored for member " + Quoted(self.name) + ", not for " +
                       Quoted(config_.name) + "; restore each member with its own --name");
      }
      self.name = config_.name;
    }
    own_urls_ = self.peer_urls;
    identity_.cluster =
        members.size() == 1 ? datadir::DrawClusterId(env_.executor.random()) : restore->cluster;
    identity_.self = self.id;
    identity_.name = self.name;
    identity_.first_members = std::move(members);
    identity_.converted = true;
    return OkStatus();
  }

  // ---- The steps

  // Removes what an earlier attempt has built.
  Status Discard() {
    const auto built = datadir::ReadIdentity(files(), work_);
    // An interrupted restore clears up after itself, also in --wal-dir.
    const std::string mark = work_ + "/member/" + std::string(datadir::kRestoreMark);
    if (!built.ok() && files().Exists(mark)) return OkStatus();
    if (built.ok() && LogIsElsewhere()) {
      if (Status s = RemoveLog(built->identity.log); !s.ok()) return s;
    }
    return RemoveDurably(work_);
  }

  // Leaves a log with another id alone.
  Status RemoveLog(std::optional<uint64_t> id) {
    const auto head = wal::ReadIdentity(files(), config_.wal_dir);
    if (!head.ok() || !*head || id != (*head)->prefix.log_id) return head.status();
    return datadir::RemoveLogFiles(files(), config_.wal_dir);
  }

  // Members that were restored from the same backup get the same cluster id, and no others do.
  Status JoinTheOthers() {
    if (identity_.first_members.size() == 1) return OkStatus();
    const auto backup = BackupFile::Open(files(), DatabasePath(), /*check_hash=*/false);
    if (!backup.ok()) return backup.status();
    const Result<uint64_t> hash = HashOfContents(backup->database());
    if (!hash.ok()) return backup->Explain(hash.status());
    identity_.cluster.value ^= *hash;
    return OkStatus();
  }

  // Steps 3 and 4. Without etcd's files in `work_`, either step 4 was nearly done, or the operator
  // has removed them during step 1.
  Status PutInPlace() {
    if (!files().Exists(work_ + "/etcd")) return Explain(Discard());
    if (files().Exists(work_ + "/member")) {
      if (Status s = Move(work_ + "/member", member_); !s.ok()) return Explain(s);
    }
    if (LogIsElsewhere() && files().Exists(config_.wal_dir + kFirstEtcdLog)) {
      if (Status s = RemoveDurably(config_.wal_dir + kFirstEtcdLog); !s.ok()) return Explain(s);
    }
    return Explain(RemoveDurably(work_));
  }

  Status Move(const std::string& from, const std::string& to) {
    if (Status s = files().Rename(from, to); !s.ok()) return s;
    if (Status s = files().SyncDirectory(env::ParentOf(to)); !s.ok()) return s;
    return files().SyncDirectory(env::ParentOf(from));
  }

  Status RemoveDurably(const std::string& path) {
    if (Status s = env::RemoveTree(files(), path); !s.ok()) return s;
    return files().SyncDirectory(env::ParentOf(path));
  }

  // ---- Messages

  Status Refusal(const std::string& why) const {
    return {StatusCode::kFailedPrecondition,
            "the data directory " + Quoted(config_.data_dir) + " holds data of etcd, and " + why};
  }

  Status NotRestored(const std::string& why) const {
    const std::string aside = member_ + ".etcd";
    std::string flags = " --name=" + config_.name + " --data-dir=" + config_.data_dir;
    if (LogIsElsewhere()) flags += " --wal-dir=" + config_.wal_dir;
    flags += " --initial-cluster=" + datadir::ToString(config_.initial_cluster) +
             " --initial-advertise-peer-urls=" + Join(TextsOf(config_.advertise_peer_urls), ",") +
             " --initial-cluster-token=" + config_.initial_cluster_token;
    return Refusal(
        why +
        ". Its database may lack writes, so it is not taken as it is. Start etcd again, "
        "run `etcdctl snapshot save backup.db`, and stop it. Then run `mv " +
        member_ + " " + aside + " && cairn restore backup.db" + flags +
        "`, and the like on each other member, with the same file. If etcd cannot start, "
        "take one member's snap/db as that file, with --skip-hash-check. See "
        "docs/operating/migration.md");
  }

  Status Explain(const Status& why) const {
    if (why.ok()) return why;
    return {why.code(), "cannot convert etcd's data in " + Quoted(config_.data_dir) + ": " +
                            why.message() + std::string(datadir::AsWhom(why))};
  }

  void WarnOfFlags() const {
    if (config_.initial_cluster.size() > identity_.first_members.size()) {
      log::Warn(
          "--initial-cluster names more members than the restore did; the restore counts, and the "
          "others belong to this cluster only once they are added",
          {{"restored", datadir::ToString(identity_.first_members)}});
    }
    const std::vector<std::string> urls = TextsOf(config_.advertise_peer_urls);
    if (!config_.advertise_peer_urls_given || membership::SamePlaces(own_urls_, urls, nullptr)) {
      return;
    }
    log::Warn(
        "the restore gave this member other peer URLs than its flags do",
        {{"restored", Join(own_urls_, ",")},
         {"what-to-do", "before you add a member, run: cairn member update " +
                            log::Hex(identity_.self.value) + " --peer-urls=" + Join(urls, ",")}});
  }

  env::Env env_;
  const ConversionOptions config_;
  const datadir::OfflineFolder folder_;
  absl::AnyInvocable<void(const Status&)> done_;
  const std::string member_;
  const std::string work_;
  std::unique_ptr<env::FileLock> etcd_lock_;
  datadir::Identity identity_;
  std::vector<std::string> own_urls_;  // as the restore has them
  std::shared_ptr<void> restoring_;
  Lifetime lifetime_;
};

}  // namespace

bool NeedsConversion(env::FileSystem& files, const std::string& data_dir) {
  return files.Exists(data_dir + "/member/snap") || files.Exists(data_dir + kWorkFolder);
}

std::shared_ptr<void> Convert(env::Env env, ConversionOptions options,
                              datadir::OfflineFolder folder,
                              absl::AnyInvocable<void(const Status&)> done) {
  return std::make_shared<Conversion>(env, std::move(options), std::move(folder), std::move(done));
}

}  // namespace cairn::etcd::restore

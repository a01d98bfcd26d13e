#include "src/operations/imports/etcd/into_store.h"

#include <algorithm>
#include <optional>
#include <utility>

#include "proto/cairn/stores.pb.h"
#include "src/cluster/archive/saved_records.h"
#include "src/cluster/monitor/words.h"
#include "src/operations/imports/etcd/await.h"
#include "src/operations/imports/etcd/freeze.h"
#include "src/operations/imports/etcd/source.h"
#include "src/operations/stores/store_command.h"
#include "src/services/etcd/restore/backup_records.h"

namespace cairn::etcd::migration {
namespace {

// Each question is an entry in etcd's log.
constexpr env::Duration kBetweenFreezeChecks = env::milliseconds(250);

class StoreMigration {
 public:
  StoreMigration(env::posix::Loop& loop, client::Dialer& dialer, client::BlockingClient& cluster,
                 const StoreOptions& options)
      : loop_(loop), dialer_(dialer), cluster_(cluster), options_(options) {
    request_.set_name(options.store);
  }

  Result<std::string> Run() {
    if (Status s = CheckStore(); !s.ok()) return s;
    const auto attempt = [this](const Source& source) { return TakeFrozenSnapshot(source); };
    Status s = WithSource(loop_, dialer_, options_.timeout, options_.say, attempt);
    if (s.ok()) {
      options_.say("sending the snapshot to the cluster");
      s = stores::FillStore(cluster_, request_, snapshot_->file());
    }
    if (s.ok()) return StillFrozen() ? Result<std::string>(Summary()) : Thawed();
    if (!frozen_) return s;
    return Status(s.code(), s.message() +
                                ". etcd stays frozen. Repeat this command, or end the freeze with "
                                "`etcdctl alarm disarm` and give the store up");
  }

 private:
  Status CheckStore() {
    Status s = stores::CheckFill(cluster_, request_);
    const bool is_refusal =
        s.code() == StatusCode::kNotFound || s.code() == StatusCode::kFailedPrecondition;
    if (s.ok() || is_refusal) return s;
    // The cluster's errors name the flags of other commands. Here, those are for etcd.
    return {StatusCode::kUnavailable,
            "cannot use Cairn's cluster: " + s.message() +
                ". For `cairn migrate`, --to or --to-client-file says how to reach it"};
  }

  Status TakeFrozenSnapshot(const Source& source) {
    if (!checked_) {
      if (Status s = TakeSnapshot(source); !s.ok() || frozen_) return s;
      if (Status s = CheckStore(); !s.ok()) return s;
      checked_ = true;
    }
    if (Status s = options_.freezes ? Freeze(source) : AwaitFreeze(source); !s.ok()) return s;
    if (Status s = TakeSnapshot(source); !s.ok() || frozen_) return s;
    return {StatusCode::kAborted, "somebody has ended the freeze"};
  }

  Status Freeze(const Source& source) {
    if (Status s = source.Freeze(); !s.ok()) return s;
    frozen_ = true;
    options_.say("etcd is frozen");
    return OkStatus();
  }

  Status AwaitFreeze(const Source& source) {
    options_.say("ready, and waiting for `cairn migrate --from=... --freeze`");
    for (;; RunFor(loop_, kBetweenFreezeChecks)) {
      const auto alarms = source.Alarms();
      if (!alarms.ok()) return {StatusCode::kAborted, source.Explain(alarms.status()).message()};
      frozen_ = IsFrozen(*alarms);
      if (frozen_) return OkStatus();
    }
  }

  Status TakeSnapshot(const Source& source) {
    options_.say("taking a snapshot from " + source.endpoint().text);
    snapshot_.reset();
    auto file = archive::TemporaryFile(dialer_.env().files, options_.temporary_folder);
    if (!file.ok()) return file.status();
    auto snapshot = source.TakeSnapshot(*std::move(file));
    if (!snapshot.ok()) return snapshot.status();
    snapshot_.emplace(*std::move(snapshot));
    source_ = source;
    return snapshot_->Explain(Read(snapshot_->database()));
  }

  Status Read(const bolt::Reader& database) {
    auto records = restore::ReadBackupRecords(database);
    if (!records.ok()) return records.status();
    records_ = *std::move(records);
    frozen_ = IsFrozen(records_.alarms);
    if (Status s = CheckNotCorrupt(records_.alarms); !s.ok()) return s;
    request_.set_own_users(records_.auth.enabled);
    request_.set_data_bytes(0);
    revision_ = std::max<int64_t>(records_.compacted_revision, 1);
    const auto count = [this](std::string_view key, std::string_view value) {
      request_.set_data_bytes(request_.data_bytes() + key.size() + value.size());
      if (const auto at = backup::DecodeRevision(key)) revision_ = std::max(revision_, at->main);
      return OkStatus();
    };
    return database.Visit(backup::kKeyBucket, count).status();
  }

  // An etcd that does not answer may have been stopped, which is the next step anyway.
  bool StillFrozen() const {
    const auto alarms = source_->Alarms();
    return !alarms.ok() || IsFrozen(*alarms);
  }

  static Status Thawed() {
    return {StatusCode::kFailedPrecondition,
            "somebody has ended the freeze, so the store may lack etcd's latest writes; remove the "
            "store, create it again, and repeat this command"};
  }

  std::string Summary() const {
    std::string out = "revision " + std::to_string(revision_) + ", " +
                      monitor::Counted(records_.leases.size(), "lease", "leases") + ", " +
                      monitor::Counted(records_.users.size(), "user", "users") + "\n";
    if (records_.auth.enabled) {
      out += "etcd's users are now the store's own; their certificates need the common name USER@" +
             options_.store + "\n";
    }
    for (const std::string& warning : restore::WarningsAbout(records_))
      out += "warning: " + warning + "\n";
    return out;
  }

  env::posix::Loop& loop_;
  client::Dialer& dialer_;
  client::BlockingClient& cluster_;
  const StoreOptions& options_;
  bool checked_ = false;  // the store would take etcd's data
  bool frozen_ = false;   // as last seen
  // Of the last snapshot.
  std::optional<restore::BackupFile> snapshot_;
  std::optional<Source> source_;
  restore::BackupRecords records_;
  int64_t revision_ = 0;
  cairnpb::StoreRequest request_;
};

}  // namespace

Result<std::string> MigrateIntoStore(env::posix::Loop& loop, client::Dialer& dialer,
                                     client::BlockingClient& cluster, const StoreOptions& options) {
  return StoreMigration(loop, dialer, cluster, options).Run();
}

}  // namespace cairn::etcd::migration

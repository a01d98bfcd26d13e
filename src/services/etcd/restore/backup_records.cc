#include "src/services/etcd/restore/backup_records.h"

#include <algorithm>
#include <optional>
#include <string>
#include <utility>

#include "src/base/quoted.h"
#include "src/cluster/version/versions.h"
#include "src/store/auth/closing.h"
#include "src/store/auth/login/bcrypt.h"
#include "src/store/auth/login/bcrypt_cost.h"
#include "src/store/lease/lessor.h"

namespace cairn::etcd::restore {
namespace {

Status Damaged(std::string_view bucket) {
  return {StatusCode::kDataLoss,
          "a record in its bucket `" + std::string(bucket) + "` cannot be read"};
}

// etcd makes all buckets when it first starts.
Status VisitBucket(const bolt::Reader& database, std::string_view bucket,
                   bolt::Reader::Visitor visit) {
  const Result<bool> found = database.Visit(bucket, visit);
  if (!found.ok() || *found) return found.status();
  return {StatusCode::kDataLoss, "it has no bucket `" + std::string(bucket) + "`"};
}

// Decodes each record of a bucket.
template <class T, class Decode>
Status ReadAll(const bolt::Reader& database, std::string_view bucket, Decode decode,
               std::vector<T>* to) {
  return VisitBucket(database, bucket, [&](std::string_view key, std::string_view value) {
    std::optional<T> record = decode(key, value);
    if (!record) return Damaged(bucket);
    to->push_back(*std::move(record));
    return OkStatus();
  });
}

Status ReadMeta(const bolt::Reader& database, BackupRecords* to) {
  return VisitBucket(
      database, backup::kMetaBucket, [to](std::string_view key, std::string_view value) {
        // A compaction counts once it is scheduled.
        if (key != backup::kScheduledCompaction && key != backup::kFinishedCompaction)
          return OkStatus();
        const auto revision = backup::DecodeRevision(value);
        if (!revision) return Damaged(backup::kMetaBucket);
        to->compacted_revision = std::max(to->compacted_revision, revision->main);
        return OkStatus();
      });
}

// The lessor would refuse other ones.
std::optional<backup::Lease> DecodeLease(std::string_view key, std::string_view value) {
  std::optional<backup::Lease> lease = backup::DecodeLease(key, value);
  const bool sound = lease && lease->id != 0 && lease->ttl > 0 && lease->ttl <= lease::kMaxTtl &&
                     lease->remaining >= 0;
  return sound ? lease : std::nullopt;
}

// etcd 3.4 stores a new password even for a user that cannot have one, and never accepts it.
std::optional<backup::User> DecodeUser(std::string_view key, std::string_view value) {
  std::optional<backup::User> user = backup::DecodeUser(key, value);
  if (user && user->no_password) user->password_hash.clear();
  return user;
}

void WriteLeases(const BackupRecords& records, const LeasedKeys& keys, lease::Lessor& lessor,
                 mvcc::LeaseObserver& holder, mvcc::WriteTxn& txn) {
  for (const backup::Lease& lease : records.leases) {
    const Status granted = lessor.Grant(txn, lease.id, lease.ttl);
    CHECK(granted.ok(), granted.ToString());
    lessor.Checkpoint(txn, lease.id, lease.remaining);
  }
  for (const auto& [key, lease] : keys) {
    if (records.HasLease(lease)) holder.OnLeaseChange(txn, key, 0, lease);
  }
}

void WriteAuth(const BackupRecords& records, mvcc::WriteTxn& txn) {
  const auth::State& state = records.auth;
  txn.SetSystem(auth::kStateKey, auth::Encode(state));
  for (const backup::User& user : records.users) {
    auth::User to{.password_hash = user.password_hash,
                  .no_password = user.no_password,
                  .since = state.revision,
                  .roles = user.roles};
    std::ranges::sort(to.roles);
    txn.SetSystem(std::string(auth::kUserPrefix) + user.name, auth::Encode(to));
  }
  for (const backup::Role& role : records.roles) {
    auth::Role to{role.permissions};
    std::ranges::stable_sort(to.permissions, {}, &auth::Permission::key);
    txn.SetSystem(std::string(auth::kRolePrefix) + role.name, auth::Encode(to));
  }
}

}  // namespace

bool BackupRecords::HasLease(int64_t id) const {
  const auto number = [](int64_t v) { return static_cast<uint64_t>(v); };
  const auto found = std::ranges::lower_bound(
      leases, number(id), {}, [&](const backup::Lease& lease) { return number(lease.id); });
  return found != leases.end() && found->id == id;
}

Result<BackupRecords> ReadBackupRecords(const bolt::Reader& database) {
  BackupRecords records;
  if (Status s = ReadMeta(database, &records); !s.ok()) return s;
  if (Status s = ReadAll(database, backup::kLeaseBucket, DecodeLease, &records.leases); !s.ok()) {
    return s;
  }
  if (Status s = ReadAlarms(database, &records.alarms); !s.ok()) return s;
  if (Status s = ReadAuth(database, &records.auth); !s.ok()) return s;
  if (Status s = ReadAll(database, backup::kUsersBucket, DecodeUser, &records.users); !s.ok()) {
    return s;
  }
  if (Status s = ReadAll(database, backup::kRolesBucket, backup::DecodeRole, &records.roles);
      !s.ok()) {
    return s;
  }
  return records;
}

std::vector<std::string> WarningsAbout(const BackupRecords& records) {
  std::vector<std::string> warnings;
  for (const backup::User& user : records.users) {
    const int cost = auth::BcryptCostOf(user.password_hash);
    if (cost <= auth::kMostBcryptCost) continue;
    warnings.push_back("the user " + Quoted(user.name) +
                       " cannot log in: its password has the bcrypt cost " + std::to_string(cost) +
                       ", and the most is " + std::to_string(auth::kMostBcryptCost) +
                       "; set it again with `etcdctl user passwd` (for root, see \"A lost root "
                       "password\" in docs/operating/users.md)");
  }
  return warnings;
}

Status ReadAlarms(const bolt::Reader& database, std::vector<alarm::Alarm>* to) {
  const auto decode_alarm = [](std::string_view key, std::string_view) {
    return backup::DecodeAlarm(key);
  };
  return ReadAll(database, backup::kAlarmBucket, decode_alarm, to);
}

Status ReadAuth(const bolt::Reader& database, auth::State* to) {
  return VisitBucket(database, backup::kAuthBucket,
                     [to](std::string_view key, std::string_view value) {
                       if (key == backup::kAuthEnabled) {
                         const auto enabled = backup::DecodeFlag(value);
                         if (!enabled) return Damaged(backup::kAuthBucket);
                         to->enabled = *enabled;
                       } else if (key == backup::kAuthRevision) {
                         const auto revision = backup::DecodeNumber(value);
                         if (!revision) return Damaged(backup::kAuthBucket);
                         to->revision = std::max<uint64_t>(*revision, 1);
                       }
                       return OkStatus();
                     });
}

void WriteRecords(const BackupRecords& records, const LeasedKeys& keys, mvcc::Store& store) {
  alarm::Alarms alarms(store);
  version::Versions versions(store, {version::kFirst, version::kGuardedCommands});
  lease::Lessor lessor(store);
  mvcc::WriteTxn& txn = store.Begin({Term(1), store.applied().index.Next()});
  for (const alarm::Alarm& alarm : records.alarms) alarms.Activate(txn, alarm);
  if (records.has_auth()) {
    // Earlier versions do not know users.
    versions.Agree(txn, version::kGuardedCommands);
    WriteAuth(records, txn);
    txn.SetSystem(auth::kFromEtcdKey, {});
  }
  WriteLeases(records, keys, lessor, *store.observers().lease, txn);
  txn.Commit();
}

}  // namespace cairn::etcd::restore

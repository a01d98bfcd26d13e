// What a backup holds beside the keys: leases, alarms, users and roles. A new cluster gets all of
// it. What the file says of the members of the old cluster is ignored.
#pragma once

#include <absl/container/btree_map.h>

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "src/base/status.h"
#include "src/services/etcd/backup/records.h"
#include "src/services/etcd/bolt/reader.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/records.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd::restore {

struct BackupRecords {
  int64_t compacted_revision = 0;
  std::vector<backup::Lease> leases;  // sorted by id as an unsigned number
  std::vector<alarm::Alarm> alarms;
  auth::State auth;  // without a secret
  std::vector<backup::User> users;
  std::vector<backup::Role> roles;

  bool HasLease(int64_t id) const;
  bool has_auth() const { return auth.revision > 1 || !users.empty() || !roles.empty(); }
};

// DataLoss: the database is damaged, or a part of it is missing. Other errors are those of its
// file.
Result<BackupRecords> ReadBackupRecords(const bolt::Reader& database);
// One line for each thing that will not work as it did in etcd, with what to do.
std::vector<std::string> WarningsAbout(const BackupRecords& records);
// Two small parts of the records.
Status ReadAlarms(const bolt::Reader& database, std::vector<alarm::Alarm>* to);
Status ReadAuth(const bolt::Reader& database, auth::State* to);

// The lease of each key that exists and names one.
using LeasedKeys = absl::btree_map<std::string, int64_t, std::less<>>;

// Writes the records in one entry, the first one of `store`, which holds the keys already.
//
// There is no secret for tokens among them. All members need the same one, and anybody could
// compute one that came from the backup. The cluster draws it at the first login.
void WriteRecords(const BackupRecords& records, const LeasedKeys& keys, mvcc::Store& store);

}  // namespace cairn::etcd::restore

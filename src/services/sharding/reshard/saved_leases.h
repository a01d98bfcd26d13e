// The leases of a sharded store in a chain of backups. A link needs only those that have changed.
//
// A grant has no revision, so nothing in the store says which these are. Instead a backup's stamp has
// a hash of its leases, and the member remembers the list. A member that lacks it sends all leases.
#pragma once

#include <array>
#include <cstdint>
#include <memory>
#include <utility>
#include <vector>

#include "src/services/etcd/restore/backup_records.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::sharding::reshard {

using LeaseList = std::vector<etcd::backup::Lease>;  // as in etcd::restore::BackupRecords

// It is never 0.
uint64_t HashOfLeases(const LeaseList& leases);

// The last two lists that a copy of the root has given, because a backup may fail. On the root's loop.
class SavedLeases {
 public:
  // Null: it is unknown.
  std::shared_ptr<const LeaseList> Find(uint64_t hash) const;
  void Keep(uint64_t hash, LeaseList leases);

 private:
  std::array<std::pair<uint64_t, std::shared_ptr<const LeaseList>>, 2> lists_;  // newest first
};

// Writes the records of the leases that differ from `before`, or of all if that is null. Each of
// `keys` gets a record of its own, so a lease's record does not depend on its keys. It blocks.
Status WriteLeaseChanges(const LeaseList* before, const etcd::restore::BackupRecords& now,
                         const etcd::restore::LeasedKeys& keys, mvcc::SortedFiles& files);

}  // namespace cairn::sharding::reshard

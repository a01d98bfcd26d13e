// What a new state gets from a sharded store beside its keys: for a backup, or for `cairn recover`.
#pragma once

#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "src/services/etcd/restore/backup_records.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::sharding::reshard {

struct GatheredRecords {
  etcd::restore::BackupRecords backup;  // only the compacted revision and the leases
  std::vector<std::pair<std::string, std::string>> settings;  // users and alarms
  std::string requests;                                       // etcd::RequestRecords::Export
};

// Without request ids. The leases are not sorted yet, which may take long.
GatheredRecords RecordsOfRoot(const mvcc::Store& store, const lease::Lessor& lessor);
void SortLeases(etcd::restore::BackupRecords* records);

// Opens files that etcd::restore::History has finished, and applies the records. The caller flushes.
Result<std::unique_ptr<mvcc::Store>> OpenWithRecords(env::Executor& executor,
                                                     std::unique_ptr<mvcc::SortedFiles> files,
                                                     const GatheredRecords& records,
                                                     const etcd::restore::LeasedKeys& keys);

}  // namespace cairn::sharding::reshard

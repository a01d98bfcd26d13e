#include "src/services/sharding/reshard/gathered_records.h"

#include <algorithm>

#include "src/base/check.h"
#include "src/services/etcd/state/request_records.h"

namespace cairn::sharding::reshard {

GatheredRecords RecordsOfRoot(const mvcc::Store& store, const lease::Lessor& lessor) {
  GatheredRecords records;
  records.backup.compacted_revision = store.compacted_revision();
  for (size_t shard = 0; shard < lease::Lessor::kShards; ++shard) {
    lessor.VisitShard(shard, [&records](int64_t id, const lease::Lessor::Lease& lease) {
      records.backup.leases.push_back({id, lease.ttl, lease.remaining});
    });
  }
  for (const std::string_view prefix :
       {auth::kStateKey, auth::kUserPrefix, auth::kRolePrefix, alarm::kRecordPrefix}) {
    store.VisitSystem(prefix, [&records](std::string_view name, std::string_view value) {
      records.settings.emplace_back(name, value);
    });
  }
  return records;
}

void SortLeases(etcd::restore::BackupRecords* records) {
  std::ranges::sort(records->leases, {},
                    [](const auto& lease) { return static_cast<uint64_t>(lease.id); });
}

Result<std::unique_ptr<mvcc::Store>> OpenWithRecords(env::Executor& executor,
                                                     std::unique_ptr<mvcc::SortedFiles> files,
                                                     const GatheredRecords& records,
                                                     const etcd::restore::LeasedKeys& keys) {
  auto store = mvcc::Store::Open(executor, std::move(files),
                                 {.key_table_bytes = 1 << 20, .value_cache_bytes = 1 << 20});
  if (!store.ok()) return store;
  etcd::restore::WriteRecords(records.backup, keys, **store);
  mvcc::WriteTxn& txn = (*store)->Begin({Term(1), (*store)->applied().index.Next()});
  for (const auto& [name, value] : records.settings) txn.SetSystem(name, value);
  CHECK(etcd::RequestRecords().Import(txn, records.requests));
  txn.Commit();
  return store;
}

}  // namespace cairn::sharding::reshard

#include "src/services/sharding/reshard/saved_leases.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "src/base/checksum.h"
#include "src/base/ordered_key.h"
#include "src/store/lease/lessor.h"
#include "src/store/lease/record_filter.h"
#include "src/store/mvcc/codec.h"

namespace cairn::sharding::reshard {

uint64_t HashOfLeases(const LeaseList& leases) {
  uint64_t hash = 0;
  for (const etcd::backup::Lease& each : leases) {
    hash = Checksum(OrderedKey(static_cast<uint64_t>(each.id), static_cast<uint64_t>(each.ttl),
                               static_cast<uint64_t>(each.remaining)),
                    hash);
  }
  return hash | 1;
}

std::shared_ptr<const LeaseList> SavedLeases::Find(uint64_t hash) const {
  for (const auto& [known, list] : lists_) {
    if (known == hash) return list;
  }
  return nullptr;
}

void SavedLeases::Keep(uint64_t hash, LeaseList leases) {
  if (lists_[0].first == hash) return;
  lists_[1] = std::move(lists_[0]);
  lists_[0] = {hash, std::make_shared<const LeaseList>(std::move(leases))};
}

Status WriteLeaseChanges(const LeaseList* before, const etcd::restore::BackupRecords& now,
                         const etcd::restore::LeasedKeys& keys, mvcc::SortedFiles& files) {
  const auto batch = files.NewBatch();
  const auto put = [&batch](std::string_view name, std::string_view record) {
    batch->Put(mvcc::Family::kSystem, OrderedKey(mvcc::kOwnedRecordPrefix, name), record);
  };
  const auto id_of = [](const etcd::backup::Lease& each) { return static_cast<uint64_t>(each.id); };
  if (before != nullptr) put(lease::kLeasePrefix, {});  // says that only changes follow

  const LeaseList none;
  const LeaseList& old = before != nullptr ? *before : none;
  auto had = old.begin();
  for (auto has = now.leases.begin(); had != old.end() || has != now.leases.end();) {
    if (has == now.leases.end() || (had != old.end() && id_of(*had) < id_of(*has))) {
      put(OrderedKey(lease::kLeasePrefix, id_of(*had++)), {});  // it has ended
      continue;
    }
    if (had == old.end() || *had != *has) {
      put(OrderedKey(lease::kLeasePrefix, id_of(*has)),
          lease::RecordWithoutKeys({has->ttl, has->remaining, LogIndex(1)}));
    }
    if (had != old.end() && had->id == has->id) ++had;
    ++has;
  }

  std::vector<std::string> held;
  for (const auto& [key, id] : keys) {
    if (now.HasLease(id)) held.push_back(lease::HeldKeyRecord(id, key));
  }
  std::ranges::sort(held);
  for (const std::string& name : held) put(name, {});
  return before == nullptr && now.leases.empty() ? OkStatus() : batch->Commit();
}

}  // namespace cairn::sharding::reshard

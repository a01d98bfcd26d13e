#include "src/services/etcd/restore/without_keys.h"

#include "src/cluster/apply/skip.h"
#include "src/services/etcd/state/exported_requests.h"
#include "src/store/alarm/alarms.h"
#include "src/store/auth/records.h"
#include "src/store/lease/lessor.h"
#include "src/store/mvcc/files/latest_family.h"

namespace cairn::etcd::restore {

Status CopyWithoutKeys(mvcc::SortedFiles& from, mvcc::SortedFiles& to, bool skips) {
  constexpr mvcc::Family kSystem = mvcc::Family::kSystem;
  const auto found = mvcc::ReadDurablePoint(from);
  if (!found.ok()) return found.status();
  mvcc::DurablePoint point = found->value_or(mvcc::DurablePoint());
  point.keys = 0;
  const auto batch = to.NewBatch();
  batch->Put(kSystem, mvcc::kDurablePointKey, mvcc::EncodeDurablePoint(point));
  batch->Put(kSystem, mvcc::kLatestMarkKey,
             mvcc::EncodeLatestMark(mvcc::LatestState::kRight, point));
  const auto cursor = from.NewCursor(kSystem);
  uint64_t requests = 0;
  for (cursor->Seek({&mvcc::kOwnedRecordPrefix, 1}); cursor->Valid(); cursor->Next()) {
    const std::string_view name = cursor->key().substr(1);
    if (cursor->key().front() == mvcc::kSystemRecordPrefix) {
      if (name == auth::kStateKey || name.starts_with(auth::kUserPrefix) ||
          name.starts_with(auth::kRolePrefix) || name.starts_with(alarm::kRecordPrefix)) {
        batch->Put(kSystem, cursor->key(), cursor->value());
      }
    } else if (name.starts_with(lease::kLeasePrefix)) {
      const auto record = lease::DecodeLeaseRecord(name, cursor->value());
      if (!record) return {StatusCode::kDataLoss, "store: a lease cannot be decoded"};
      batch->Put(kSystem, cursor->key(), lease::RecordWithoutKeys(record->lease));
    } else if (IsRequestWithoutKey(name, cursor->value())) {
      batch->Put(kSystem, mvcc::kOwnedRecordPrefix + RequestKey(++requests), cursor->value());
    }
  }
  if (Status s = cursor->status(); !s.ok()) return s;
  if (Status s = batch->Commit(); !s.ok() || !skips) return s;
  return apply::MarkSkipDue(to);
}

}  // namespace cairn::etcd::restore

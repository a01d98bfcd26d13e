#include "src/store/mvcc/system_records.h"

#include <memory>

#include "src/store/mvcc/codec.h"

namespace cairn::mvcc {

// In the files, the owners' records come before these. VisitRecords reads them.
Status SystemRecords::Load(SortedFiles& files) {
  const auto cursor = files.NewCursor(Family::kSystem);
  for (cursor->Seek(std::string(1, kOwnedRecordPrefix + 1)); cursor->Valid(); cursor->Next()) {
    if (!cursor->key().starts_with(kSystemRecordPrefix)) {
      return {StatusCode::kDataLoss,
              "store: a system record has an unknown kind; was it written by a later version?"};
    }
    records_.emplace(cursor->key().substr(1), cursor->value());
  }
  return cursor->status();
}

std::optional<std::string> SystemRecords::Get(std::string_view key) const {
  const auto it = records_.find(key);
  if (it == records_.end()) return {};
  return it->second;
}

void SystemRecords::Visit(std::string_view prefix, RecordVisitor visit) const {
  for (auto it = records_.lower_bound(prefix); it != records_.end(); ++it) {
    if (!std::string_view(it->first).starts_with(prefix)) break;
    visit(it->first, it->second);
  }
}

void SystemRecords::Set(std::string_view key, std::string_view value) {
  records_.insert_or_assign(std::string(key), std::string(value));
  changed_.emplace(key);
}

void SystemRecords::Erase(std::string_view key) {
  const auto it = records_.find(key);
  if (it == records_.end()) return;
  records_.erase(it);
  changed_.emplace(key);
}

SystemRecords::Changes SystemRecords::TakeChanges() {
  Changes changes;
  for (const std::string& key : std::exchange(changed_, {})) changes.emplace_back(key, Get(key));
  return changes;
}

}  // namespace cairn::mvcc

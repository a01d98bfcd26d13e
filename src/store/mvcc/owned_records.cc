#include "src/store/mvcc/owned_records.h"

#include "src/base/checksum.h"
#include "src/base/wire.h"

namespace cairn::mvcc {

Status VisitRecordsInFiles(SortedFiles& files, std::string_view prefix, RecordVisitor visit) {
  std::string from(1, kOwnedRecordPrefix);
  from.append(prefix);
  auto cursor = files.NewCursor(Family::kSystem);
  for (cursor->Seek(from); cursor->Valid() && cursor->key().starts_with(from); cursor->Next()) {
    visit(cursor->key().substr(1), cursor->value());
  }
  return cursor->status();
}

Result<std::map<std::string, std::string>> AllRecords(const ReadView& view) {
  std::map<std::string, std::string> all;
  Status read = VisitRecordsInFiles(
      *view.files, "",
      [&](std::string_view key, std::string_view value) { all.emplace(key, value); });
  if (!read.ok()) return read;
  for (const Window* window : view.windows) {
    window->records().Visit([&](auto, const RecordJournal::Record& record) {
      if (record.kind == RecordJournal::Kind::kErase) {
        all.erase(std::string(record.key));
      } else {
        all.insert_or_assign(std::string(record.key), record.value);
      }
    });
  }
  return all;
}

Result<uint64_t> HashRecords(const ReadView& view,
                             const std::map<std::string, std::string, std::less<>>& system,
                             uint64_t hash) {
  const auto add = [&](char kind, std::string_view key, std::string_view value) {
    std::string record(1, kind);
    WireWriter w(&record);
    w.String(key);
    w.Bytes(value);
    hash = Checksum(record, hash);
  };
  for (const auto& [key, value] : system) add(kSystemRecordPrefix, key, value);
  Result<std::map<std::string, std::string>> records = AllRecords(view);
  if (!records.ok()) return records.status();
  for (const auto& [key, value] : *records) add(kOwnedRecordPrefix, key, value);
  return hash;
}

}  // namespace cairn::mvcc

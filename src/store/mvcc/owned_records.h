// The records that their owners keep in their own memory (WriteTxn::SetRecord), as files and
// windows have them. On the store's thread.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/store/mvcc/reader.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

// Visits the records in the files whose names begin with `prefix`, in order. DataLoss, or the
// files' error.
Status VisitRecordsInFiles(SortedFiles& files, std::string_view prefix, RecordVisitor visit);
// All records, with the changes that are still in windows.
Result<std::map<std::string, std::string>> AllRecords(const ReadView& view);
// Continues `hash` over all these records and the system records (WriteTxn::SetSystem).
Result<uint64_t> HashRecords(const ReadView& view,
                             const std::map<std::string, std::string, std::less<>>& system,
                             uint64_t hash);

}  // namespace cairn::mvcc

// The state of one store as pieces of an archive (docs/reference/formats/backup.md#backup-file).
// Every kind of store keeps its whole state in its sorted files, so this code knows no kind.
//
// All calls block.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/cluster/archive/file.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/hidden_versions.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::archive {

// Makes the pieces. It leaves out what compactions hide, and the records about the cluster itself.
class StateSaver {
 public:
  // As member::StoreKind::save.
  using SaveRecord = std::function<std::string(std::string_view name, std::string_view value)>;

  // `files` do not change any more, and outlive the saver. Each piece covers about `piece_bytes` of
  // them.
  StateSaver(mvcc::SortedFiles& files, SaveRecord save, size_t piece_bytes = 1 << 20);

  // Empty: there are no more. Errors are those of the files.
  Result<std::string> Next();

 private:
  Status Begin();
  void Add(std::string_view key, std::string_view value, std::string* piece);

  mvcc::SortedFiles& files_;
  const SaveRecord save_;
  const size_t piece_bytes_;
  uint8_t part_ = 0;  // of the next piece; 0: it has not begun
  mvcc::DurablePoint point_;
  bool rebuilt_ = false;
  std::optional<mvcc::HiddenVersions> hidden_;
  std::unique_ptr<mvcc::SortedFiles::Cursor> cursor_;
};

// A repository keeps all pieces of a store as one row of entries with rising keys. These two turn
// pieces into entries, and back.
Status VisitEntries(std::string_view piece,
                    absl::FunctionRef<Status(std::string_view key, std::string_view value)> visit);
void AppendEntry(std::string_view key, std::string_view value, std::vector<std::string>* pieces);

struct LoadedState {
  mvcc::DurablePoint point;
  size_t users = 0, alarms = 0;
};

// Writes the reader's current store into the empty `files`. The state keeps the index of its last
// entry, because leases name the entries that granted them. That entry gets the term 1.
//
// `bump_revision` is as for offline::History::Finish. After an error the files are of no use.
Result<LoadedState> LoadState(Reader& reader, mvcc::SortedFiles& files, uint64_t bump_revision);

}  // namespace cairn::archive

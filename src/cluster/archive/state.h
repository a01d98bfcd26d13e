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
#include "src/store/mvcc/files/change_journal.h"
#include "src/store/mvcc/files/hidden_versions.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::archive {

// The last part of a store.
struct SavedPoint {
  uint64_t index = 0;
  int64_t revision = 0, compacted_revision = 0;
  bool rebuilt = false;  // the family `latest`; so a key may name a lease that does not hold it
  friend bool operator==(const SavedPoint&, const SavedPoint&) = default;
};
void Fields(auto& io, Is<SavedPoint> auto& v) {
  io(v.index, v.revision, v.compacted_revision, v.rebuilt);
}

// Among changes, the value of a record begins with one of these.
inline constexpr char kRemovedRecord = 0, kPresentRecord = 1;

// The part of a chunk of revisions that is above `revision`. No value: it is damaged.
std::optional<std::string> RevisionsAbove(int64_t revision, std::string_view chunk);

// Makes the pieces. It leaves out what compactions hide, and the records about the cluster itself.
class StateSaver {
 public:
  // As member::StoreKind::save.
  using SaveRecord = std::function<std::string(std::string_view name, std::string_view value)>;

  // `files` do not change any more, and outlive the saver. Each piece covers about `piece_bytes` of
  // them.
  StateSaver(mvcc::SortedFiles& files, SaveRecord save, size_t piece_bytes = 1 << 20);

  // One of these two may come before the first Next.
  //
  // The pieces have only what has changed after `since`. The files' journal must cover that.
  void SaveOnlyChanges(const mvcc::Moment& since) { since_ = since; }
  // The files lack older versions, so their tombstones count even if they are compacted.
  void KeepTombstones() { whole_ = false; }

  // Empty: there are no more. Errors are those of the files.
  Result<std::string> Next();
  // Valid after the first Next.
  const SavedPoint& point() const { return point_; }

 private:
  Status Begin();
  void OpenCursor();
  Status Add(std::string_view key, std::string_view value, std::string* piece);

  mvcc::SortedFiles& files_;
  const SaveRecord save_;
  const size_t piece_bytes_;
  uint8_t part_ = 0;  // of the next piece; 0: it has not begun
  std::optional<mvcc::Moment> since_;
  bool whole_ = true;
  SavedPoint point_;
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

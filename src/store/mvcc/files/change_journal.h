// The change journal lets a backup find what has changed without reading the whole store
// (docs/internals/store.md#the-change-journal). While a backup has a *mark* in the store, each flush
// also writes a *page*: the names of the versions and records that it changes.
//
// The journal is part of the files, so it is atomic with each flush, and checkpoints have it. It holds
// back no compaction. A page goes when no mark needs it, or when the journal has grown too large.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/fields.h"
#include "src/base/status.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {

// The journal takes at most this much, or an eighth of the files, and one more page.
inline constexpr uint64_t kLeastJournalRoom = 1 << 20;

// A moment in a store's history. The backup of a shard knows only its revision, and has the index 0.
struct Moment {
  uint64_t index = 0;
  int64_t revision = 0;

  static Moment Of(const DurablePoint& point) {
    return {point.applied.index.value, point.revision};
  }
  // `other` has an index.
  bool Includes(const Moment& other) const {
    return index != 0 ? other.index <= index : other.revision <= revision;
  }
  friend bool operator==(const Moment&, const Moment&) = default;
};
void Fields(auto& io, Is<Moment> auto& v) { io(v.index, v.revision); }

// Names a state that a backup has. An index could not, because a cluster that returns to old images
// of its disks uses the same indexes again.
struct ChangeMark {
  uint64_t id = 0;  // random
  // Backups that build on each other have the same line, and rising numbers.
  uint64_t line = 0, number = 0;
  std::optional<Moment> since = {};  // no value: the backup needs no journal here
};
void Fields(auto& io, Is<ChangeMark> auto& v) {
  io(codec::Fixed(v.id), codec::Fixed(v.line), v.number, v.since);
}

// The marks of a store. On its thread.
class ChangeMarks {
 public:
  // DataLoss, or the files' error.
  Status Load(SortedFiles& files);

  // The mark's forerunner stays, because the new backup may fail. Earlier ones of its line go.
  void Add(const ChangeMark& mark);
  bool Has(uint64_t id) const;
  bool changed() const { return changed_; }
  // For a flush.
  std::vector<ChangeMark> Take();

 private:
  std::vector<ChangeMark> marks_;  // the oldest first
  bool changed_ = false;           // since Take
};

struct JournalHead {
  Moment begin, end;  // the pages name all changes between these
  Moment overflow;    // pages up to here went although a mark needed them
  uint64_t first_page = 0, next_page = 0, bytes = 0;
};
void Fields(auto& io, Is<JournalHead> auto& v) {
  io(v.begin, v.end, v.overflow, v.first_page, v.next_page, v.bytes);
}

struct JournalPage {
  Moment end;
  uint32_t version_chunks = 0, record_chunks = 0;
  uint64_t bytes = 0;
};
void Fields(auto& io, Is<JournalPage> auto& v) {
  io(v.end, v.version_chunks, v.record_chunks, v.bytes);
}

// The journal's part of one flush. Its keys sort before all others of the family `system`.
class JournalWriter {
 public:
  // `batch` belongs to `files`. Both outlive it.
  JournalWriter(SortedFiles& files, SortedFiles::Batch& batch) : files_(files), batch_(batch) {}

  // Writes the marks, and removes old pages. DataLoss, or the files' error.
  Status Begin(std::span<const ChangeMark> marks);
  // False: no mark needs this flush, and Add must not be called.
  bool on() const { return on_; }
  // Versions come first, and then keys of the family `system`. The keys of each family rise.
  // `tombstone` is only for versions.
  void Add(Family family, std::string_view key, bool tombstone = false);
  void End(const DurablePoint& point);

 private:
  Status Trim(std::span<const ChangeMark> marks, bool broken);
  void EndChunk();

  SortedFiles& files_;
  SortedFiles::Batch& batch_;
  bool on_ = false, trimmed_ = false;
  JournalHead head_;
  JournalPage page_;
  Family family_ = Family::kVersions;
  std::string chunk_, last_key_;
};

// Whether the journal names all changes after `since`. DataLoss, or the files' error.
Result<bool> JournalCovers(SortedFiles& files, const Moment& since);

// These cursors need a journal that covers `since`, and files that do not change. They only move
// forward, and keep 4 KiB for each page.
//
// The versions above since.revision, except those that a newer one hides at `compacted`. Tombstones
// come even if the files have dropped them.
std::unique_ptr<SortedFiles::Cursor> NewChangedVersions(SortedFiles& files, const Moment& since,
                                                        int64_t compacted);
// The records that may have changed. Those that do not exist are deleted().
std::unique_ptr<SortedFiles::Cursor> NewChangedRecords(SortedFiles& files, const Moment& since);

}  // namespace cairn::mvcc

// Memory: the part of the store above the files. The windows have the versions that the files lack.
// The KeyTable has what is known of keys, and the ValueCache has copies of values.
//
// Where a version is depends on one number, the *files revision*. Versions above it are in a
// window, all others are in the files. Two rules tell a read where to find a key's newest version:
// - The KeyTable holds every key that has a version above the files revision, and never drops such
//   a key. So if the table lacks a key, its newest version is in the files.
// - Every change of a key updates its KeyState. So if the table holds a key, it knows the revision
//   of the newest version. If that is above the files revision, the version is in memory, else in
//   the files.
//
// A flush never breaks these rules. It has three steps:
// 1. A window is sealed and handed to the flusher. Reads still look at it. None of its versions
//    moves, and the files revision stays.
// 2. The flush becomes visible in the files before OnFlushed runs. Its versions are still in
//    memory, and reads look there first. But the family `latest` is now ahead of the files
//    revision, so walks at older revisions do not use it (ReadView::files_may_reach).
// 3. OnFlushed raises the files revision to the window's last revision and drops the window. Both
//    happen in one step of the loop, so no read comes between them.
//
// The KeyStates need no change in step 3. For each key in the dropped window, one of these is true:
// - Its newest version was in that window. Its metadata is still right, and the files have the
//   same, so the table may now drop the key. The pointer to the version is invalid, but nobody uses
//   it at or below the files revision.
// - Its newest version is in a later window, and the pointer is valid. The chain of older versions
//   ends where `older_main` is at or below the files revision.
//
// The table may also take over what the files say of a key that it lacks, because that is the
// newest version. An answer that another thread has read may be outdated. A flush may have written
// a newer version since, and the table may then have dropped the key. So the answer counts only if
// the files revision is still the same (Prefetch).
//
// On the store's thread.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <string_view>

#include "src/store/mvcc/files/latest_family.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/memory/empty_ranges.h"
#include "src/store/mvcc/memory/key_table.h"
#include "src/store/mvcc/memory/memory_budget.h"
#include "src/store/mvcc/memory/value_cache.h"
#include "src/store/mvcc/memory/window.h"
#include "src/store/mvcc/reader.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

class Memory {
 public:
  // `files` and `budget` outlive it. `seed` is for the KeyTable.
  Memory(SortedFiles& files, const StoreOptions& options, MemoryBudget& budget, uint64_t seed);
  Memory(const Memory&) = delete;
  Memory& operator=(const Memory&) = delete;

  // Called once, before anything else. The files hold everything up to `revision`.
  void Start(int64_t revision, LatestState latest);

  // What reads look at. It lives as long as this object.
  const ReadView& view() const { return view_; }
  const KeyTable& keys() const { return table_; }
  MemoryBudget& budget() const { return budget_; }
  bool ShrinkKeys() { return table_.Shrink(view_.files_revision); }
  bool ShrinkValues() { return values_.Shrink(); }

  // ---- Changes

  // Adds a key that the table lacks. `latest` is what the files know of it.
  KeyState* AddKey(std::string_view key, uint64_t hash, const LatestMeta& latest);
  void Append(KeyState* state, Revision revision, const VersionMeta& meta, std::string_view value) {
    if (meta.live() && !state->live()) empty_ranges_.OnCreated(state->key(), revision.main);
    table_.CountLive(state->live(), meta.live());
    window_->Append(state, revision, meta, value);
  }
  void AppendRecord(RecordJournal::Kind kind, std::string_view key, std::string_view value) {
    window_->AppendRecord(kind, key, value);
  }
  // The size of the window that takes the changes.
  size_t window_bytes() const { return window_->bytes(); }

  // ---- The way to the files

  // Ends that window, whose last revision is `revision`, and opens the next one. Reads still look
  // at the old one, so it must live until OnFlushed has returned.
  std::unique_ptr<Window> TakeWindow(int64_t revision);
  // From now on the files may show the versions of the oldest window, which end at `revision`.
  void OnFlushBegins(int64_t revision);
  // The files hold all versions of the oldest window, which reads no longer need.
  void OnFlushed(int64_t revision);
  void SetLatest(LatestState latest) { view_.latest = latest; }

 private:
  void OpenWindow(int64_t revision);
  void DropOldest(int64_t revision);

  MemoryBudget& budget_;
  KeyTable table_;
  ValueCache values_;
  EmptyRanges empty_ranges_;
  std::unique_ptr<Window> window_;  // takes the changes
  ReadView view_;
};

}  // namespace cairn::mvcc

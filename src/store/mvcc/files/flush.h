// What a flush writes: one sealed window, the system records that changed with it, and the durable
// point that is true once both are in the files.
#pragma once

#include <deque>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/change_journal.h"
#include "src/store/mvcc/files/latest_family.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/memory/window.h"

namespace cairn::mvcc {

struct SealedWindow {
  std::unique_ptr<Window> window;
  DurablePoint point;  // at the moment of the seal
  LatestState latest = LatestState::kUnknown;
  // Records that changed since the previous seal, sorted by key. No value: erased.
  std::vector<std::pair<std::string, std::optional<std::string>>> system;
  std::vector<ChangeMark> marks = {};  // all of the store
};

// The memory that all their windows take.
size_t BytesOf(const std::deque<SealedWindow>& sealed);

// Writes everything in one batch, except versions that a compaction at `bound` hides, because
// nobody will read those. Runs on the flush worker, and reads only what does not change.
Status WriteSealed(const SealedWindow& sealed, int64_t bound, SortedFiles& files);

}  // namespace cairn::mvcc

// Reader: reads the store at one revision. It looks for the newest version at or below that
// revision, in memory and then in the files. A tombstone there means that the key does not exist.
// The store uses it for its own reads, and so does its transaction.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/store/mvcc/applied_point.h"
#include "src/store/mvcc/codec.h"
#include "src/store/mvcc/files/latest_family.h"
#include "src/store/mvcc/files/sorted_files.h"
#include "src/store/mvcc/memory/key_table.h"
#include "src/store/mvcc/memory/window.h"
#include "src/store/mvcc/store.h"

namespace cairn::mvcc {

class EmptyRanges;

// What a read looks at. Memory owns it. All of it outlives the reader, and changes only between two
// calls.
struct ReadView {
  KeyTable* table;
  ValueCache* values;
  SortedFiles* files;
  std::vector<Window*> windows;  // oldest first, the active one last
  // Versions above it are in memory, those at or below it are in the files (memory.h).
  int64_t files_revision = 0;
  // The files may already hold versions up to here, because a flush becomes visible before the
  // store hears of it. Only walks at or above this revision may use the family `latest`.
  int64_t files_may_reach = 0;
  // While this is kUnknown, the family `latest` is being rebuilt, and walks use `versions` instead.
  LatestState latest = LatestState::kRight;
  EmptyRanges* empty_ranges = nullptr;
  bool latest_is_right() const { return latest != LatestState::kUnknown; }
};

// True if the range is every key there can be.
bool CoversAllKeys(const KeyRange& keys);

class Reader {
 public:
  explicit Reader(const ReadView* view) : view_(view) {}

  // The newest version in memory at or below `revision`. Null if there is none: then the files have
  // it.
  static const Version* InMemory(const KeyState& state, int64_t revision, const ReadView& view);

  // The metadata of `key` at `revision`; not live() if the key does not exist then. Also sets
  // `value`, unless it is null. That view is valid until the next call.
  Result<LatestMeta> Find(std::string_view key, int64_t revision, std::string_view* value);
  // What the files know of the newest version, for a key that has none in memory.
  Result<LatestMeta> FindLatestInFiles(std::string_view key);

  // With false, reads of single keys do not wait for the disk from now on. They fail instead, and
  // would_wait() is true.
  void SetWaits(bool waits) {
    waits_ = waits;
    would_wait_ = false;
  }
  bool would_wait() const { return would_wait_; }

  // Answers a client's read. `newest` is the last revision that it may see, and `keys` the number
  // of live keys there. `applied` knows what is compacted.
  Result<RangeSummary> Range(const RangeSpec& spec, const AppliedPoint& applied, int64_t newest,
                             int64_t keys, Visitor visit) {
    const Result<int64_t> revision = applied.Resolve(spec.revision, newest);
    if (!revision.ok()) return revision.status();
    std::optional<int64_t> total;
    if (*revision == newest && view_->latest_is_right() && CoversAllKeys(spec.keys)) total = keys;
    return RangeAt(spec, *revision, total, visit);
  }
  // `visit` sees the keys that pass the spec's bounds, up to its limit. `revision` has been
  // resolved and checked. `total` is the number of keys in the range at that revision, if known.
  Result<RangeSummary> RangeAt(const RangeSpec& spec, int64_t revision,
                               std::optional<int64_t> total, Visitor visit);

 private:
  Result<LatestMeta> FindInFilesAt(std::string_view key, int64_t revision, std::string_view* value);
  // Adds a key that the table lacks. Null if keys of the windows have filled the table beyond its
  // limit.
  KeyState* Remember(std::string_view key, uint64_t hash, const LatestMeta& latest);
  // For a live state whose newest version is in the files.
  Status LoadNewest(KeyState* state, std::string_view* value);
  Status LoadValue(std::string_view key, Revision revision, std::string_view* value);
  Result<RangeSummary> PointRange(const RangeSpec& spec, int64_t revision, Visitor visit);

  // Reads from the files into value_buffer_.
  Result<bool> Get(Family family, std::string_view key);

  const ReadView* view_;
  bool waits_ = true, would_wait_ = false;
  std::string key_buffer_, value_buffer_;
};

// True if the key is within the spec's bounds on revisions.
bool Passes(const RangeSpec& spec, Revision mod, const VersionMeta& meta);
bool HasBounds(const RangeSpec& spec);
KeyValue ToKeyValue(std::string_view key, Revision mod, const VersionMeta& meta,
                    std::string_view value);

}  // namespace cairn::mvcc

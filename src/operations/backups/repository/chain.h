// In a repository, a store is a *chain*: a base, and links with what has changed since
// (docs/reference/formats/backup.md#chains).
//
// An *entry* is as in archive::VisitEntries: its key begins with its part (archive/parts.h). So the
// versions come first, in the order of their keys. Then come revisions, records and the point.
//
// All calls block. DataLoss: a pack is damaged or missing.
#pragma once

#include <absl/functional/function_ref.h>

#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/archive/state.h"
#include "src/operations/backups/repository/tree.h"

namespace cairn::backup {

// Gives the entries of a saved store, except those that its compactions hide.
class StoreReader {
 public:
  // It reads the entries whose keys begin with `prefix`. `blobs` outlives it.
  StoreReader(BlobReader& blobs, const SavedStore& store, std::string_view prefix = {});
  ~StoreReader();

  // Some more entries. Empty: there are none.
  Result<std::vector<Entry>> Next();
  // All that are left. An error ends the visit.
  Status Visit(absl::FunctionRef<Status(const Entry&)> visit);

 private:
  class Walk;
  const std::unique_ptr<Walk> walk_;
};

// Finds entries of a saved store by their keys, also those that compactions hide. It keeps one path of
// each tree, so rising keys read no node twice.
class StoreSeeker {
 public:
  struct Found {
    std::string_view key;                   // empty: there is none
    std::optional<std::string_view> value;  // no value: a link has removed this record
  };

  // `blobs` outlives it.
  StoreSeeker(BlobReader& blobs, const SavedStore& store);

  // The first entry from `key` on. It is valid until the next call.
  Result<Found> Seek(std::string_view key);

 private:
  std::vector<TreeReader> layers_;
};

Result<archive::SavedPoint> ReadPoint(BlobReader& blobs, const SavedStore& store);
// Whether they have the same trees. It reads nothing.
bool IsSameState(const SavedStore& a, const SavedStore& b);

// No value: it is removed. The views are valid during the call. An error ends the visit.
using ChangeVisitor =
    absl::FunctionRef<Status(std::string_view key, std::optional<std::string_view> value)>;

// Visits the entries that turn the store `from` into `to`, in order:
//
//   versions     those above the revision of `from`. Each key that has gone gets a tombstone, even
//                if a compaction hides that. Its revision may then be earlier than the true one.
//
//   revisions    the chunks above that revision, from the compacted revision on.
//
//   records      those that differ, perhaps some that do not, and removals. Nothing else is removed.
//
//   the point    always. Its compacted revision hides what `from` has too much.
//
// It reads only the trees that the two do not share, which are usually the newest links. With an empty
// `from` it visits all of `to`.
//
// FailedPrecondition, perhaps after some entries: `to` does not continue the history of `from`.
Status VisitChanges(BlobReader& blobs, const SavedStore& from, const SavedStore& to,
                    ChangeVisitor visit);

// The same for the store's own keys that begin with `prefix`: each changed key once, with its newest
// value.
Status VisitChangedKeys(BlobReader& blobs, const SavedStore& from, const SavedStore& to,
                        std::string_view prefix, ChangeVisitor visit);

// Replaces the newest links by one, if there are many of similar size. `tick` runs often.
Status MergeLinks(NewPacks& packs, BlobReader& blobs, absl::FunctionRef<Status()> tick,
                  SavedStore* store);

// A manifest with its links, as in its file.
std::string EncodeManifest(Manifest manifest);
bool DecodeManifest(std::string_view bytes, Manifest* manifest);

}  // namespace cairn::backup

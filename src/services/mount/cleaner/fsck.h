// Fsck: checks the records of a file system against each other, and that the object store has their
// bytes. It changes nothing.
//
// It must remember something of each inode and segment. So it divides those of a large file system
// into parts, and reads the records once for each (fsck_part.h). Each reading is at one revision,
// and keeps the store's compacted history only while it lasts.
#pragma once

#include <absl/functional/function_ref.h>

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/services/mount/cleaner/fsck_part.h"

namespace cairn::mount {

class Fsck {
 public:
  // Whether the object store has the bytes of a segment.
  using IsKept = std::function<Result<bool>(const NewSegment&)>;

  // How many parts keep a check within about that much memory.
  static uint64_t PartsFor(const mvcc::Store& store, uint64_t memory_bytes);

  // Destroy it before the store.
  Fsck(mvcc::Store& store, LostBlocks lost, uint64_t parts)
      : store_(&store), lost_(std::move(lost)), parts_(parts) {}

  // Works for a millisecond or two. Returns whether there is more to do. Errors are those of the
  // stores' files.
  Result<bool> Step();
  // The last Step has only chosen a revision. Before the next one, the object store should know all
  // segments that exist by now.
  bool chose_revision() const { return chose_revision_; }
  // The segments that the last Step has found. Before the next one, ask the object store for each, and
  // then note those whose bytes it lacks.
  std::vector<NewSegment> TakeSegments() {
    return part_ ? part_->TakeSegments() : std::vector<NewSegment>();
  }
  Status NoteNotKept(uint64_t segment) { return part_->NoteNotKept(segment, *store_); }
  const LostBlocks& lost() const { return lost_; }
  // Complete once Step has returned false.
  const FsckReport& report() const { return findings_.report; }

  // All steps at once. `is_kept` may be null.
  static Result<FsckReport> Run(mvcc::Store& store, const IsKept& is_kept, LostBlocks lost = {},
                                uint64_t parts = 1);
  // The same for records outside a store. `read` visits those with a prefix, in order.
  static FsckReport OfRecords(absl::FunctionRef<void(std::string_view prefix, mvcc::Visitor)> read);

 private:
  enum class Phase : uint8_t { kBegin, kSegments, kRecords, kConclusions, kPaths, kEnd };
  struct Name {
    Ino parent;
    std::string name;
  };

  Fsck() : store_(nullptr), parts_(1) {}

  Status BeginPart();
  Status ReadSome();
  // The paths of the findings are sought upwards: each reading of the entries gives one more name.
  void SeekFindings();
  Status SeekSome();
  void VisitEntry(const mvcc::KeyValue& kv);
  // Returns whether the entries must be read again.
  bool SeekParents();
  std::string PathOf(Ino ino) const;
  void WriteReport();

  mvcc::Store* const store_;  // null in OfRecords
  const LostBlocks lost_;
  const uint64_t parts_;
  uint64_t begun_parts_ = 0;
  Phase phase_ = Phase::kBegin;
  bool chose_revision_ = false;
  FsckFindings findings_;
  std::unique_ptr<mvcc::RangeScan> scan_, lookups_;  // at the same revision
  std::optional<FsckPart> part_;
  std::map<Ino, Name> names_;
  std::set<Ino> sought_, parents_;
  size_t depth_ = 0;
};

}  // namespace cairn::mount

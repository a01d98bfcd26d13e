// Fsck: checks the records of a file system against each other, at one revision, and that the object
// store has their bytes. It changes nothing. It needs about 150 bytes of memory for each inode.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/stored.h"

namespace cairn::mount {

struct FsckReport {
  static constexpr size_t kMaxLines = 1000;

  Counts counts;  // as it has found them
  uint64_t problems = 0;
  std::vector<std::string> lines;  // the first problems; names in them are any bytes
};

// By the number of each extent that the disks have read: the blocks that no copy has given.
using LostBlocks = std::map<uint64_t, std::vector<objects::BlockRange>>;

class Fsck {
 public:
  // Whether the object store has the bytes of a segment. It is not asked if null.
  using IsKept = std::function<Result<bool>(const NewSegment&)>;

  // Destroy it before the store.
  Fsck(mvcc::Store& store, IsKept is_kept, LostBlocks lost)
      : store_(&store), is_kept_(std::move(is_kept)), lost_(std::move(lost)) {}

  // Works for a millisecond or two. Returns whether there is more to do. The first call chooses the
  // revision, and asks nothing of the object store. Errors are those of the stores' files.
  Result<bool> Step();
  const FsckReport& report() const { return report_; }

  // All steps at once.
  static Result<FsckReport> Run(mvcc::Store& store, IsKept is_kept, LostBlocks lost = {});
  // The same for records outside a store. `read` visits those with a prefix, in order.
  static FsckReport OfRecords(absl::FunctionRef<void(std::string_view prefix, mvcc::Visitor)> read);

 private:
  // All that the other tables say of an inode.
  struct Seen {
    Ino parent{};  // of its first name
    Ino subtree{};
    std::string name{};
    FileType named_as = FileType::kRegular;
    uint32_t names = 0;
    uint32_t subdirectories = 0;
    uint64_t entries = 0;
    uint64_t end = 0;  // of its last piece
    uint64_t bytes = 0;
    uint64_t lost_bytes = 0;
    uint32_t xattr_bytes = 0;
    bool file_locks = false;
    bool exists = false;
    bool rooted = false;
  };
  struct Tally {
    Segment segment{};
    uint64_t named = 0;
    uint64_t holds = 0;
    bool lost = false;
  };
  enum class Phase : uint8_t { kBegin, kSegments, kRecords, kInodes, kEnd };

  Fsck() : store_(nullptr) {}

  void Visit(const mvcc::KeyValue& kv);
  bool VisitSegment(const mvcc::KeyValue& kv);
  bool VisitRecord(const mvcc::KeyValue& kv);
  bool VisitChunk(Ino ino, uint64_t index, std::string_view value);
  bool HasLostBlocks(const objects::Slice& segment, const Piece& piece) const;
  bool VisitEntry(const mvcc::KeyValue& kv);
  bool VisitNode(Ino ino, std::string_view value);
  bool VisitVersion(const mvcc::KeyValue& kv);
  void ConcludeSnapshots();
  bool VisitMark(std::string_view key);
  void CheckLock(LockId id, const LockState& lock);
  Status AskForSegments();
  bool CheckSomeInodes();
  void CheckInode(Ino ino, const Seen& seen);
  bool IsRooted(Ino ino);
  void Conclude();
  std::string PathOf(Ino ino) const;
  void Complain(std::string line);
  void Complain(Ino ino, const char* problem) { faults_.emplace(ino, problem); }

  mvcc::Store* const store_;  // null in OfRecords
  const IsKept is_kept_;
  const LostBlocks lost_;
  Phase phase_ = Phase::kBegin;
  std::unique_ptr<mvcc::RangeScan> scan_;
  Head head_;
  uint64_t record_bytes_ = 0;
  std::map<SessionId, uint64_t> sessions_;  // their taken locks that have not come yet
  std::map<uint64_t, Tally> segments_;
  std::vector<uint64_t> unasked_;
  std::map<std::string, size_t> inline_data_;                // their sizes, until their chunks come
  std::set<std::string> marks_;                              // index keys that must come
  std::vector<std::pair<Ino, std::vector<Holder>>> shared_;  // conflicts, if their sessions live
  std::map<std::string, size_t> named_inline_data_;          // their sizes, for versions
  std::map<Ino, Subtree> subtrees_;                          // without the inodes that have come
  std::set<Ino> remains_;
  std::map<std::string, uint64_t> holds_;  // on inline data, by versions that have not come yet
  std::map<uint64_t, std::string> snapshots_;
  std::string last_version_;
  std::map<std::pair<uint64_t, Ino>, uint64_t> lost_in_snapshots_;  // bytes
  std::map<Ino, Seen> inodes_;
  std::multimap<Ino, const char*> faults_;
  Ino next_inode_;
  FsckReport report_;
};

}  // namespace cairn::mount

// FsckPart: the checks of Fsck for a share of the inodes and segments. It sees all records of one
// revision, and remembers only what they say of its own. The first part also checks the sums.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/services/mount/machine/commands.h"
#include "src/services/mount/machine/stored.h"

namespace cairn::mount {

struct FsckReport {
  static constexpr size_t kMaxLines = 1000;

  Counts counts;  // as it has found them
  uint64_t problems = 0;
  std::vector<std::string> lines;    // the first problems; names in them are any bytes
  uint64_t partly_read_extents = 0;  // a disk has not answered for one of their copies
};

// By the number of each extent that the disks have read: the blocks that no copy has given.
using LostBlocks = std::map<uint64_t, std::vector<objects::BlockRange>>;

// Of all parts. Beyond kMaxLines of each sort, problems are only counted.
struct FsckFindings {
  using File = std::pair<std::string, Ino>;  // with the name of its snapshot, if it is in one

  void Complain(std::string line);
  void Complain(Ino ino, const char* problem);
  void AddLost(const File& file, uint64_t bytes);

  FsckReport report;
  // These two still need their paths.
  std::map<File, uint64_t> lost;
  std::multimap<Ino, const char*> faults;
};

class FsckPart {
 public:
  struct Share {
    uint64_t number = 0, of = 1;
  };
  // Visits the few records with a prefix, at the part's revision.
  using LookUp = std::function<Status(std::string_view prefix, mvcc::Visitor visit)>;

  // The last two outlive it.
  FsckPart(Share share, LookUp look_up, const LostBlocks& lost, FsckFindings* findings);

  // Segments come first, so that each chunk knows whether its bytes are lost. Then come all records,
  // in order: all that counts towards an inode comes before it, and its indexes come after it.
  void VisitSegment(const mvcc::KeyValue& kv);
  void Visit(const mvcc::KeyValue& kv);
  // As in Fsck.
  std::vector<NewSegment> TakeSegments() { return std::exchange(unasked_, {}); }
  // Call these two between the visits, which must not use a store themselves.
  Status NoteNotKept(uint64_t segment, mvcc::Store& store);
  void LookUpFiles();
  // After the last visit. It frees the memory as it goes. Returns whether there is more to do.
  bool ConcludeSome();
  // Of a lookup.
  const Status& failure() const { return failure_; }

 private:
  // All that the other tables say of an inode.
  struct Seen {
    Ino parent{};  // of its first name
    Ino subtree{};
    FileType named_as = FileType::kRegular;
    uint32_t names = 0;
    uint32_t subdirectories = 0;
    uint32_t xattr_bytes = 0;
    uint64_t entries = 0;
    uint64_t end = 0;  // of its last piece
    uint64_t bytes = 0;
    bool file_locks = false;
    bool exists = false;
  };
  struct Tally {
    Segment segment{};
    uint64_t named = 0;
    uint64_t holds = 0;
    bool lost = false;
  };
  // What the chunks of a file add up to. It counts only if the file's record exists.
  struct FileSums {
    uint64_t bytes = 0, lost_bytes = 0;
  };
  // An inode of any part, as its own record has it.
  struct Known {
    Ino parent{}, subtree{};
    bool exists = false, named = false;
    bool rooted = false;
  };

  bool Owns(uint64_t number) const;
  bool checks_sums() const { return share_.number == 0; }
  void ComplainOf(const mvcc::KeyValue& kv);
  bool VisitRecord(const mvcc::KeyValue& kv);
  bool VisitOwnRecord(const mvcc::KeyValue& kv);
  void Count(const mvcc::KeyValue& kv);
  bool VisitChunk(Ino ino, uint64_t index, std::string_view value);
  // Whether it is one of this part's segments that lacks the piece.
  bool LacksPiece(const Piece& piece) const;
  bool VisitEntry(const mvcc::KeyValue& kv);
  bool VisitNode(Ino ino, std::string_view value);
  bool VisitVersion(const mvcc::KeyValue& kv);
  void CheckLock(LockId id, const LockState& lock);
  Known& Know(Ino ino);
  void CheckInode(Ino ino, const Seen& seen);
  bool FitsItsFolder(const Seen& seen);
  bool IsRooted(Ino directory);
  void Conclude();
  void CheckSums();

  const Share share_;
  const LookUp look_up_;
  const LostBlocks& lost_;
  FsckFindings& findings_;
  Status failure_;
  Head head_;
  Counts counts_;
  uint64_t record_bytes_ = 0;
  std::map<SessionId, uint64_t> sessions_;  // their taken locks that have not come yet
  std::map<Ino, Subtree> subtrees_;         // without the inodes that have come
  std::set<Ino> joining_;                   // the subtrees that are not yet whole
  std::map<uint64_t, std::string> snapshots_;
  std::string last_version_;
  std::map<Ino, FileSums> files_;  // since the last lookups
  std::map<Ino, Known> known_;     // a cache
  size_t lookups_ = 0;
  // The rest is only of its own inodes and segments.
  std::map<uint64_t, Tally> segments_;
  std::vector<NewSegment> unasked_;
  std::map<std::string, size_t> inline_data_;                // their sizes, until their chunks come
  std::set<std::string> marks_;                              // index keys that must come
  std::vector<std::pair<Ino, std::vector<Holder>>> shared_;  // conflicts, if their sessions live
  std::map<std::string, size_t> named_inline_data_;          // their sizes, for versions
  std::set<Ino> remains_;
  std::map<std::string, uint64_t> holds_;  // on inline data, by versions that have not come yet
  std::map<Ino, Seen> inodes_;
  bool has_root_ = false, wrong_holds_ = false;
};

}  // namespace cairn::mount

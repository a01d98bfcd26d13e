// The commands in a file system's log (docs/reference/formats/records.md#file-systems). Each may
// arrive late or twice.
#pragma once

#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <variant>
#include <vector>

#include "src/cluster/version/version.h"
#include "src/objects/extent.h"
#include "src/services/mount/machine/chunk.h"
#include "src/services/mount/tree/item.h"
#include "src/store/command/command.h"

namespace cairn::mount {

// No store can have this name, so the kind reserves none.
inline constexpr std::string_view kStoreKind = "file_system";
inline constexpr command::Kind kMountCommand{128};
inline constexpr version::Version kLockingReadersVersion = version::kSeventh;
inline constexpr version::Version kPauseVersion = version::kSeventh;
inline constexpr version::Version kDefaultScheduleVersion = version::kSeventh;
inline constexpr version::Version kParentFoldersVersion = version::kSeventh;

// A segment that the file system has claimed in the store `files`.
struct NewSegment {
  uint64_t number = 0;
  objects::Slice slice{};
};
void Fields(auto& io, Is<NewSegment> auto& v) { io(v.number, v.slice); }

// The parts of a Step.
namespace op {

// Items of the journal. The bytes of their writes follow each other in the segments, or in
// `inline_data`. It is skipped unless `first` is the session's next number.
struct Batch {
  uint64_t first = 0;
  std::vector<Item> items{};
  std::vector<NewSegment> segments{};
  std::string inline_data{};

  // The front of `inline_data` that belongs to no write: see encrypted.h. Empty: it is plain.
  std::string_view cipher_head() const;
};
struct LockRequest {
  LockId id{};
  LockMode mode = LockMode::kShared;
};
struct Release {
  LockId id{};
  uint64_t grant = 0;
  LockMode keep = LockMode::kNone;
};
// Ends that other session if it has lapsed.
struct Probe {
  SessionId session{};
};
// Gives the session a lease again if it has lapsed.
struct Renew {};
struct Goodbye {};
// If the session's lock request is next, it takes the lock from holders that cannot be asked.
struct Take {
  LockId id{};
};
// All that the mount had accepted before that cmd::Flush is applied.
struct Flushed {
  uint64_t number = 0;
};
// Sessions that got the directory in this entry get the file too, if it is free.
struct Offer {
  Ino directory{};
  Ino file{};
};
// All that the mount has accepted is applied, and it accepts no more during the pause with this number.
struct Paused {
  uint64_t number = 0;
};
// It is skipped unless the session's item with this number is applied, because a Batch before it may
// have been refused. It needs Upgrade::locking_readers.
struct ReleaseAfter {
  uint64_t item = 0;
  Release release{};
};

}  // namespace op

using Op = std::variant<op::Batch, op::LockRequest, op::Release, op::Probe, op::Renew, op::Goodbye,
                        op::Take, op::Flushed, op::Offer, op::Paused, op::ReleaseAfter>;

namespace cmd {

// Makes the root if there is none, ends all sessions, and serves in this cluster from now on. It does
// nothing if the file system serves there already.
struct Open {
  uint64_t cluster = 0;
  uint64_t life = 0;
  Timestamp time = 0;
  bool upgraded = false;  // a new file system then has no records to count
};
// For `cairn recover`: it must open again.
struct Suspend {};
struct Announce {
  uint64_t member = 0;
  std::string urls{};  // with commas; empty: it has no gateway
};
// Begins a link. The reply is the session's number, as a varint. Unavailable: the file system is not
// open. NotFound: it has another life, or no such snapshot or folder within the right. Aborted: the
// session has ended or is evicted. PermissionDenied: it is another user's.
struct Attach {
  uint64_t cluster = 0;
  uint64_t life = 0;    // 0: any
  SessionId session{};  // 0: a new one
  std::string user{};
  std::string host{};
  uint32_t lease_seconds = 0;
  bool read_only = false;
  std::string path{};  // as in wire::Hello
  Ino root{};
  std::string right{};    // the key that lets the user in; empty: that of the whole file system
  std::string subtree{};  // the path in that key
  bool squashed = false;
  // These are as in wire::Hello.
  std::string snapshot{};
  uint64_t snapshot_number = 0;

  bool extended() const { return !path.empty() || !right.empty() || !snapshot.empty(); }
};
// A link numbers its steps from 1, and each is applied once. OutOfRange: an earlier one is missing.
// Aborted: the link is not the session's last, or the session is over.
struct Step {
  SessionId session{};
  uint64_t link = 0;
  uint64_t number = 0;
  std::vector<Op> ops{};
};
// NotFound: there is no such session.
struct Evict {
  SessionId session{};
};

// ---- The cleaner's

// Raises these two numbers of the Head.
struct Sweep {
  uint64_t floor = 0;
  uint64_t swept = 0;
};
// These dead segments have been given back.
struct Forget {
  std::vector<uint64_t> segments{};
};
// Deletes those of the orphans that have no holder, some chunks of deleted inodes, and some records
// of Head::abandoned.
struct Reap {
  std::vector<Ino> orphans{};
  std::vector<Ino> remains{};
};
// The segments have copies of these pieces, in order. Only parts that still name the old place
// change. Aborted: the segments come too late.
struct Relocate {
  struct Moves {
    Ino ino{};
    uint64_t chunk = 0;
    Chunk pieces{};
  };
  std::vector<Moves> moves{};
  std::vector<NewSegment> segments{};
};
// Ends old rules: see old_rules.h. Each also adds some more inodes to Head::record_bytes.
struct Upgrade {
  bool merges = false;  // only a conflict stops a returning journal: see conflicts.h
  // Needs kLockingReadersVersion, and `merges`. From then on, a read-only session may set file locks,
  // and only an item::RemoveSubtree removes a subtree.
  bool locking_readers = false;
};

// ---- Snapshots

// Raises Head::flushes, so gateways ask their mounts for their journals.
struct Flush {};
// AlreadyExists: the name is in use. ResourceExhausted: there are too many.
struct TakeSnapshot {
  std::string name{};
  int64_t time = 0;        // in seconds since 1970
  bool scheduled = false;  // then it does nothing without a schedule
};
// It ends the sessions that have mounted the snapshot. OutOfRange: a mount still has kSnapshotsLock, so
// repeat the command.
struct RemoveSnapshot {
  uint64_t number = 0;
  // Not empty: Aborted, unless the schedule still has this rule. kDefaultSchedule also fits each
  // snapshot that gives way.
  std::string rule{};
};
// With a rule of the operator's, no snapshot gives way any more.
struct SetSchedule {
  std::string keep{};
  uint32_t every_seconds = 0;
  // These two are for kDefaultSchedule, which needs kDefaultScheduleVersion.
  int64_t time = 0;      // in seconds since 1970
  bool initial = false;  // then it does nothing after another SetSchedule, or a snapshot
};
// Deletes some of the versions that only removed snapshots have needed.
struct Prune {};

// Any Fill makes a file system *incomplete* if that has never opened. Then it
// refuses Open, and applies only the Fill with the next number. DataLoss: that does not fit the tree.
struct Fill {
  // A further name of a file only adds a link. The root's is empty.
  struct Name {
    Ino parent{};
    std::string name{};
    Ino ino{};
    Inode inode{};
    Xattrs xattrs{};
    std::string subtree{};  // not empty: it is the top of the subtree with this path
    uint64_t quota = 0;

    // Of a top. Its Inode::subtree is 0 for Subtree::adopted, as it once was.
    bool adopted() const { return inode.subtree == Ino(); }
  };
  struct Range {
    Ino ino{};
    uint64_t offset = 0;
    uint32_t length = 0;
    std::string cipher_head{};  // of an inline range that is encrypted
  };
  uint64_t number = 0;   // from 1
  std::string cursor{};  // where the next one goes on in the Origin
  std::vector<Name> names{};
  std::vector<Range> ranges{};  // their bytes follow each other in the segments
  std::vector<NewSegment> segments{};
  std::vector<Range> inline_ranges{};
  std::string inline_data{};
  // Not 0: it is the last one, and then acts as an Open.
  uint64_t cluster = 0;
  uint64_t life = 0;
};

// ---- Subtrees

// Makes a new folder that is a subtree. It also adopts an existing folder, or gives a
// moved subtree its new path. OutOfRange: a mount still has a lock, or more inodes must join, so repeat
// the command.
struct MakeSubtree {
  // Of a subtree for everybody. An existing folder keeps its mode, and with this one its owner too.
  static constexpr uint32_t kWithoutOwner = 01777;

  std::string path{};
  uint64_t quota = 0;  // 0: none, or the one that it has
  uint32_t mode = kWithoutOwner;
  uint32_t uid = 0;
  uint32_t gid = 0;
  Timestamp time = 0;
  bool makes_parents = false;  // one with each entry; it needs kParentFoldersVersion
};
struct SetQuota {
  std::string path{};
  uint64_t quota = 0;
};

// ---- Sites

// Sets Head::paused_for, and raises Head::pauses. It does nothing unless that is still `after`. It needs
// kPauseVersion.
struct SetPause {
  uint64_t after = 0;
  uint64_t order = 0;
};

}  // namespace cmd

// A command's number in the log is its place here, and so is an Op's. New ones go to the end.
using Command =
    std::variant<cmd::Open, cmd::Suspend, cmd::Announce, cmd::Attach, cmd::Step, cmd::Evict,
                 cmd::Sweep, cmd::Forget, cmd::Reap, cmd::Relocate, cmd::Upgrade, cmd::Flush,
                 cmd::TakeSnapshot, cmd::RemoveSnapshot, cmd::SetSchedule, cmd::Prune, cmd::Fill,
                 cmd::MakeSubtree, cmd::SetQuota, cmd::SetPause>;

// For Replica::Propose.
std::string EncodeCommand(const Command& command);
// Nothing: the body is malformed, or its parts do not fit together.
std::optional<Command> DecodeCommand(std::string_view body);

}  // namespace cairn::mount

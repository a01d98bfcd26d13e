// The protocol between a mount and its gateway.
//
// A *link* is two connections to one port. The *data* connection carries Join, Change, Read and
// Data. The *control* connection carries all other frames, so file data never delays a lock. If
// either side loses one of them, or gets a frame that does not belong there, it closes both.
//
//     control: Hello, Welcome, then anything         data, after the Welcome: Join, then anything
//
// A Welcome may allow further data connections, so that both sides can move bytes on several threads.
// Each has its own Join. A Read is answered on its connection. Changes may take any connection, in the
// order of their numbers, and the gateway puts them back in order.
//
// The gateway serves each request, or else closes the link. It repeats commands that a change of
// leader has lost. Nothing that came over an older link of the session is applied after a Welcome.
// The mount then repeats all that has no answer, and the gateway repeats all open Revokes.
//
// Granted, Revoke and Confirmed leave in the order of the log, and only for entries after that of
// the Hello. Other answers come in any order, with the `call` of their request. They reflect at
// least the entries of all frames that left before the request came.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <variant>
#include <vector>

#include "src/services/mount/tree/item.h"
#include "src/services/mount/tree/records.h"

namespace cairn::mount::wire {

// Version 1 is that of release 0.3.0, and is refused.
inline constexpr uint32_t kOldestProtocolVersion = 2;
inline constexpr uint32_t kExtraConnectionsVersion = 3;  // it also adds mounts of snapshots
inline constexpr uint32_t kProtocolVersion = kExtraConnectionsVersion;
constexpr bool IsKnownVersion(uint32_t version) {
  return version >= kOldestProtocolVersion && version <= kProtocolVersion;
}

// A List of this directory gives all snapshots, with their numbers in place of inodes. It reflects all
// committed entries.
//
// Its shared lock keeps snapshots from being removed, but not from being taken.
inline constexpr Ino kSnapshotsIno{uint64_t{1} << 63};

inline constexpr size_t kMaxFieldBytes = 1 << 20;  // of a frame, without its file data
inline constexpr size_t kMaxGreetingBytes = 4096;  // the same of the first frame to a gateway
inline constexpr size_t kMaxDataBytes = kMaxWriteBytes;
inline constexpr size_t kMaxLocksPerFrame = 4096;
inline constexpr uint32_t kMaxListed = 1024;

// A mount keeps within these limits, so a gateway needs no more memory for it. Each unconfirmed
// item counts with its file data, its fields, and kItemOverheadBytes.
inline constexpr size_t kMaxUnconfirmedBytes = 32 << 20;
inline constexpr size_t kItemOverheadBytes = 192;
inline constexpr size_t kMaxOpenReads = 64;
inline constexpr uint32_t kMaxExtraConnections = 4;

// Tells a file system from all others, also from one that was restored from its backup.
struct Identity {
  uint64_t cluster = 0;
  uint64_t group = 0;

  friend bool operator==(const Identity&, const Identity&) = default;
};

// For statfs. With a quota, the bytes are those of the quota.
struct Space {
  uint64_t total_bytes = 0;
  uint64_t free_bytes = 0;
  uint64_t inodes = 0;    // in use
  bool full = false;      // nearly full: the mount answers ENOSPC to changes that add something
  bool upgraded = false;  // only a gateway of 0.5.0 may say no, for a file system of format 4
  std::vector<Ino> full_subtrees{};  // sorted; there the answer is EDQUOT

  friend bool operator==(const Space&, const Space&) = default;
};
// Among `full_subtrees`, it says that `full` is due only to the quota, so overwrites have room.
inline constexpr Ino kWholeFileSystem{0};
// At their end, it says that the file system takes item::RemoveSubtree, Release::after, and the file
// locks of read-only sessions. Older mounts skip this, whereas they could not decode a further field.
inline constexpr Ino kSeventhFormatMark{UINT64_MAX};
inline bool HasSeventhFormat(const Space& space) {
  return !space.full_subtrees.empty() && space.full_subtrees.back() == kSeventhFormatMark;
}
// Before that mark, this plus the number of a pause tells the mount to let changes wait, until an Alive
// lacks it. Answer: Paused. No inode has such a number.
inline constexpr uint64_t kPauseMarks = uint64_t{1} << 63;
// The number of the pause, or 0 if changes may go on.
inline uint64_t PauseOf(const Space& space) {
  for (const Ino mark : space.full_subtrees) {
    if (mark.value > kPauseMarks && mark != kSeventhFormatMark) return mark.value - kPauseMarks;
  }
  return 0;
}

// ---- From the mount

// Opens a session, or resumes one, also a lapsed one. It closes an older link of that session.
// Answer: Welcome or Farewell.
struct Hello {
  uint32_t version = kProtocolVersion;  // of an unknown version, nothing else is decoded
  std::string name{};                   // of the file system
  std::string user{};                   // empty: the name in the certificate, if any
  std::string password{};
  std::string host{};  // for `cairn fs status`
  bool read_only = false;
  Identity identity{};           // from the first Welcome; zeros before it
  SessionId session{};           // 0: a new one
  std::string path{};            // the folder to mount, as NormalPath gives it
  Ino root{};                    // that folder, from the first Welcome
  std::string snapshot{};        // the name of the one to mount; it needs `read_only`
  uint64_t snapshot_number = 0;  // from the first Welcome
};

// The first frame of a data connection. It has no answer, and other frames follow at once.
struct Join {
  std::string ticket{};
};

// Renews the lease, and brings a lapsed session back. Alive answers only once the leader has done
// that: the lease then lasts at least Welcome::lease_ms from the moment when this was sent.
//
// A mount sends one after the Welcome, every fifth of the lease, and when other answers are late.
// It leaves a gateway that does not answer.
//
// Locks that were taken from a lapsed session are revoked like others. Until the mount has released
// them all, the answer has `call` 0, and the mount asks again.
struct KeepAlive {
  uint64_t call = 0;
};

// Each is answered by a Granted with a new number, also if the session has the lock already. Requests
// of one session that wait for the same lock become one, in the higher mode. None passes an earlier
// waiter that has not lapsed. A read-only session wants kExclusive only for LockPart::kFileLocks.
struct LockRequest {
  struct Lock {
    LockId id{};
    LockMode mode = LockMode::kShared;  // or kExclusive
  };
  std::vector<Lock> locks{};
};

// Lowers each lock to at most `keep`, if `grant` is still its number. The number stays, and so does
// a LockRequest that waits. Answer: Released, once this is applied. Later requests should be
// applied later, unless this one waits for an item.
struct Release {
  struct Lock {
    LockId id{};
    uint64_t grant = 0;
    LockMode keep = LockMode::kNone;
  };
  uint64_t call = 0;
  std::vector<Lock> locks{};
  // Directories and files. A session that gets the directory now gets the file too, if that is free.
  std::vector<std::pair<Ino, Ino>> offers{};
  // Not 0: it takes effect only after the item with this number, if possible in the same entry. The
  // item may come later. This needs kSeventhFormatMark.
  uint64_t after = 0;
};

// Asks for the entries from `from` on, in the order of their bytes. Answer: Listed.
struct List {
  uint64_t call = 0;
  Ino directory{};
  std::string from{};     // inclusive; any bytes, at most kMaxNameBytes + 1
  uint32_t limit = 1;     // from 1 to kMaxListed
  uint64_t snapshot = 0;  // 0: the live tree
};

// The mount wants a file lock of that session, which may therefore end if it has lapsed. Answer: Probed.
struct Probe {
  uint64_t call = 0;
  SessionId session{};
};

// Ends the session and all its locks. Answer: Farewell with kSessionEnded.
struct Goodbye {};

// One item of the journal. Its DataBytes are the frame's file data. On each link the numbers begin
// at Welcome::applied + 1 and have no gaps. The mount sends none twice on one link.
struct Change {
  uint64_t number = 0;
  Item item{};
};

// Answer: Data. The inode need not exist yet.
struct Read {
  uint64_t call = 0;
  Ino ino{};
  uint64_t offset = 0;
  uint32_t length = 1;    // from 1 to kMaxDataBytes
  uint64_t snapshot = 0;  // 0: the live tree
};

// Asks for an inode of a snapshot. Answer: Inspected.
struct Inspect {
  uint64_t call = 0;
  uint64_t snapshot = 0;
  Ino ino{};
};

// All items that the journal had at that Flush are confirmed.
struct Flushed {
  uint64_t number = 0;
};

// The journal is empty, and stays so during this pause. A mount repeats it on each link.
struct Paused {
  uint64_t number = 0;
};

// Looks for the next hole, or the next data. Only whole blocks of 4 KiB count as holes. Answer: Sought.
struct Seek {
  uint64_t call = 0;
  uint64_t snapshot = 0;
  Ino ino{};
  uint64_t offset = 0;
  bool hole = false;
};

// ---- From the gateway

// It does not count as a renewal of the lease.
struct Welcome {
  Identity identity{};
  SessionId session{};
  uint64_t applied = 0;  // the number of the session's last applied item
  uint32_t lease_ms = 0;
  bool read_only = false;  // as asked, or because the user may only read
  std::string ticket{};    // cannot be guessed; for the Join
  Ino root = kRootIno;
  bool squashed = false;           // the mount must treat root as nobody
  uint32_t extra_connections = 0;  // data connections that the mount may add to the first
  uint64_t snapshot = 0;           // the number of the mounted one
};

// The gateway's last frame on a link. It may come at any time.
struct Farewell {
  enum class Cause : uint8_t {
    kElsewhere = 0,  // this member cannot serve now, or has no copy: try the next
    kNotFound = 1,   // the cluster has no such file system, or one of another identity
    kDenied = 2,     // the user, the password or the permissions
    kVersion = 3,
    kSessionEnded = 4,  // or evicted; no further item of it is applied
    kFenced = 5,        // the site has handed over, or is superseded; only for a mount that returns
  };
  Cause cause = Cause::kElsewhere;
  std::string message{};  // for people: why, and what to do
};

// With `call` 0 it renews nothing, and only brings news of the space.
struct Alive {
  uint64_t call = 0;
  Space space{};
};

// The session now has the lock in `mode`, perhaps unasked. The records are as of that entry, or later.
struct Granted {
  LockId id{};
  LockMode mode = LockMode::kShared;  // or kExclusive
  uint64_t grant = 0;                 // higher than all earlier ones of this lock
  // The inode does not exist. Nothing was granted then, and the fields but `id` mean nothing.
  bool gone = false;
  Inode inode{};           // only for LockPart::kContent
  Xattrs xattrs{};         // likewise
  FileLocks file_locks{};  // only for LockPart::kFileLocks; without those of ended sessions
};

// Somebody waits for the lock. It may be repeated. The mount answers with a Release that names
// `grant`, even if it knows nothing of that grant.
struct Revoke {
  LockId id{};
  uint64_t grant = 0;
  LockMode keep = LockMode::kPin;  // the most that may stay: kShared or kPin
};

struct Released {
  uint64_t call = 0;
};

// A directory that does not exist has no entries.
struct Listed {
  uint64_t call = 0;
  std::vector<std::pair<std::string, Entry>> entries{};
  bool more = false;  // others may follow the last one; never without entries
  bool gone = false;  // the snapshot was removed
};

struct Probed {
  uint64_t call = 0;
  bool ended = false;
};

// The items up to this one are applied, and durable with their bytes.
struct Confirmed {
  uint64_t number = 0;
};

// The bytes are the frame's file data, with zeros for holes. If there are fewer than the Read asked
// for, the rest are zeros too.
struct Data {
  uint64_t call = 0;
  bool failed = false;  // they cannot be read, even after retries: the program gets EIO
};

struct Inspected {
  uint64_t call = 0;
  bool gone = false;  // the snapshot was removed
  Inode inode{};
  Xattrs xattrs{};
};

// A snapshot waits for the journal. Each link repeats it until it gets the answer, Flushed.
struct Flush {
  uint64_t number = 0;
};

struct Sought {
  uint64_t call = 0;
  uint64_t offset = 0;  // it may lie beyond the file's end
  bool more = false;    // nothing was found up to there, so ask again
  bool gone = false;
  uint64_t stored = 0;  // the inode's
};

// A frame's type is its place here, so new ones go to the end.
using Frame =
    std::variant<Hello, Join, KeepAlive, LockRequest, Release, List, Probe, Goodbye, Change, Read,
                 Welcome, Farewell, Alive, Granted, Revoke, Released, Listed, Probed, Confirmed,
                 Data, Inspect, Flushed, Inspected, Flush, Seek, Sought, Paused>;

// A frame is a head, its fields, and its file data.
inline constexpr size_t kHeadBytes = 8;
struct Head {
  uint32_t field_bytes = 0;
  uint32_t data_bytes = 0;
};
Head DecodeHead(std::string_view at_least_head_bytes);

// Appends the head and the fields. The caller sends `data_bytes` behind them.
void Encode(const Frame& frame, size_t data_bytes, std::string* to);
// No value: the fields are malformed, break a limit above, or do not go with so much file data.
std::optional<Frame> Decode(std::string_view fields, size_t data_bytes);

}  // namespace cairn::mount::wire

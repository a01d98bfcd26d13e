// The records that only members know, and how to read records from a store.
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/cluster/apply/records.h"
#include "src/objects/extent_fields.h"
#include "src/services/mount/machine/chunk.h"
#include "src/services/mount/machine/keys.h"
#include "src/services/mount/machine/schedule.h"
#include "src/services/mount/tree/record_fields.h"
#include "src/store/mvcc/store.h"

namespace cairn::mount {

// The state machine keeps these exact, and fsck counts them again.
struct Counts {
  uint64_t inodes = 0;
  uint64_t live_bytes = 0;     // that chunks name in segments
  uint64_t segment_bytes = 0;  // of all segments that chunks name, with their dead parts
  uint64_t inline_bytes = 0;   // that chunks name in inline data
  // The sizes of tables, so that nobody scans an empty one.
  uint64_t orphans = 0;
  uint64_t remains = 0;
  uint64_t fragmented = 0;
  uint64_t badly_fragmented = 0;
  uint64_t queues = 0;
  uint64_t dead = 0;
  uint64_t held_bytes = 0;  // see Segment::held_bytes; it is among the Head's last fields

  uint64_t data_bytes() const { return live_bytes + inline_bytes; }
  uint64_t dead_bytes() const { return segment_bytes - live_bytes - held_bytes; }
  friend bool operator==(const Counts&, const Counts&) = default;
};
void Fields(auto& io, Is<Counts> auto& v) {
  io(v.inodes, v.live_bytes, v.segment_bytes, v.inline_bytes, v.orphans, v.remains, v.fragmented,
     v.badly_fragmented, v.queues, v.dead);
}

struct Head {
  uint64_t cluster = 0;  // it serves only in this one; 0: in none
  uint64_t life = 0;     // random, and new whenever it opens; 0: it has never opened
  uint64_t last_session = 0;
  uint64_t last_number = kBirthGrant;  // of grants and inline data
  uint64_t last_segment = 0;           // the highest that an entry has named
  uint64_t floor = 0;                  // segments up to this one come too late to be named
  uint64_t swept = 0;  // of those up to this one, all that came too late have been given back
  Counts counts;
  // These two begin with cmd::Upgrade.
  uint64_t counted = 0;       // the inodes below this number are in `record_bytes`
  uint64_t record_bytes = 0;  // see RecordBytes
  uint64_t flushes = 0;       // counts cmd::Flush
  bool merges = false;        // the rules of format 6 apply: see cmd::Upgrade
  // For each ended session that has left TakenLock records, the key at which cmd::Reap goes on.
  std::vector<std::string> abandoned{};
  bool locking_readers = false;  // the rules of kLockingReadersVersion apply: see cmd::Upgrade
  uint64_t pauses = 0;           // counts cmd::SetPause, so it numbers the present pause
  uint64_t paused_for = 0;       // the SiteRecord::order of a hand-over; 0: mounts take changes

  bool upgraded() const { return counted > 0; }
  bool incomplete() const { return life == 0 && upgraded(); }  // see cmd::Fill
  uint64_t used_bytes() const { return counts.data_bytes() + record_bytes; }
  friend bool operator==(const Head&, const Head&) = default;
};
void Fields(auto& io, Is<Head> auto& v) {
  io(v.cluster, v.life, v.last_session, v.last_number, v.last_segment, v.floor, v.swept, v.counts);
  const bool snapshots = v.flushes > 0 || v.counts.held_bytes > 0, paused = v.pauses > 0;
  io.Tail(v.upgraded() || snapshots || paused, v.counted, v.record_bytes);
  io.Tail(snapshots || v.merges || paused, v.flushes, v.counts.held_bytes);
  io.Tail(v.merges || paused, v.merges);
  io.Tail(!v.abandoned.empty() || v.locking_readers || paused, v.abandoned);
  io.Tail(v.locking_readers || paused, v.locking_readers);
  io.Tail(paused, v.pauses, v.paused_for);
}

// What an inode's records count towards the quota. A directory pays for its names.
inline uint64_t RecordBytes(const Inode& inode) {
  constexpr uint64_t kInodeBytes = 256, kNameBytes = 128;
  return kInodeBytes + inode.xattr_bytes + inode.target.size() +
         (inode.is_directory() ? inode.size * kNameBytes : 0);
}

// A folder with a quota and rights of its own. The record goes with its last inode. Snapshots keep its
// path and its quota.
struct Subtree {
  std::string path{};       // that rights name; empty: its top has been removed
  uint64_t quota = 0;       // 0: none
  uint64_t used_bytes = 0;  // of data and records
  uint64_t inodes = 0;
  // It was a plain folder. So its files may have names outside, and an Inode::stored of format 4.
  bool adopted = false;
  uint64_t joining = 0;  // its keys in Table::kJoining

  bool full() const { return quota > 0 && used_bytes >= quota; }
};
void Fields(auto& io, Is<Subtree> auto& v) {
  io(v.path, v.quota, v.used_bytes, v.inodes);
  io.Tail(v.adopted, v.adopted, v.joining);
}

// Its number is also that of its lease.
struct Session {
  std::string user;
  std::string host;
  uint32_t lease_seconds = 0;
  bool read_only = false;
  bool lapsed = false;   // it has no lease, so others may take its locks
  bool evicted = false;  // it can do nothing more, and ends with its lease
  uint64_t link = 0;     // counts its links; only the last one's steps are applied
  uint64_t step = 0;     // the last applied one of that link
  uint64_t applied = 0;  // its last item
  Ino last_ino;          // that it has made
  uint64_t taken = 0;    // its TakenLock records
  // It is back after a lapse, but its mount gets no lease until `taken` is 0.
  bool returning = false;
  std::optional<LockId> awaited{};  // the taken lock that its next item needs
  uint64_t flushed = 0;             // the last cmd::Flush that it has answered
  Ino root = kRootIno;              // the folder that it has mounted
  Ino subtree{};                    // of that
  std::string right{};              // these two as in cmd::Attach
  bool squashed = false;
  // Its journal has locked these files, and another mount had a conflicting file lock meanwhile.
  std::vector<Ino> overridden{};
  uint64_t snapshot = 0;  // that it has mounted; 0: the live tree
  uint64_t paused = 0;    // the last pause that it has confirmed

  bool Reaches(const Inode& inode) const { return subtree == Ino() || subtree == inode.subtree; }
  // No mount has it: see Locks::OperatorSession.
  bool is_operator() const { return link == 0; }
};
void Fields(auto& io, Is<Session> auto& v) {
  io(v.user, v.host, v.lease_seconds, v.read_only, v.lapsed, v.evicted, v.link, v.step, v.applied,
     v.last_ino);
  const bool sixth = !v.overridden.empty() || v.snapshot != 0 || v.paused != 0;
  const bool narrow = v.root != kRootIno || !v.right.empty() || v.squashed || sixth;
  io.Tail(v.taken > 0 || v.returning || v.flushed > 0 || narrow, v.taken, v.returning, v.awaited);
  io.Tail(v.flushed > 0 || narrow, v.flushed);
  io.Tail(narrow, v.root, v.subtree, v.right, v.squashed);
  io.Tail(sixth, v.overridden);
  io.Tail(v.snapshot != 0 || v.paused != 0, v.snapshot);
  io.Tail(v.paused != 0, v.paused);
}

// A lock that was taken from a session while its mount could not be asked. The record goes when the
// mount releases the lock, or when an item gets it back unchanged.
struct TakenLock {
  LockMode mode = LockMode::kNone;
  uint64_t grant = 0;
  uint64_t changes = 0;               // the lock's, at that time
  LockMode wanted = LockMode::kNone;  // a request that must wait until this record goes
  // These two need Head::merges.
  uint64_t since = 0;    // Head::last_number when it was first taken; 0: any change is a conflict
  uint32_t foreign = 0;  // the Aspects that others had changed when the session got it back
};
void Fields(auto& io, Is<TakenLock> auto& v) {
  io(v.mode, v.grant, v.changes, v.wanted);
  io.Tail(v.since > 0, v.since, v.foreign);
}

struct Holder {
  SessionId session;
  LockMode mode = LockMode::kNone;
  uint64_t grant = 0;  // 0 while it waits
};
void Fields(auto& io, Is<Holder> auto& v) { io(v.session, v.mode, v.grant); }

// Sessions that have ended count as absent, and go with the lock's next change.
struct LockState {
  std::vector<Holder> holders;
  std::vector<Holder> waiters;           // in order
  uint64_t changes = 0;                  // counts the items under it, from 1 when it is first taken
  std::vector<uint64_t> last_changes{};  // that count at the last change of each aspect
};
void Fields(auto& io, Is<LockState> auto& v) { io(v.holders, v.waiters); }

inline bool StandsInWay(const Holder& holder, const Holder& waiter) {
  return holder.session != waiter.session && holder.mode >= LockMode::kShared &&
         (holder.mode == LockMode::kExclusive || waiter.mode == LockMode::kExclusive);
}
// The most that others may keep beside this waiter.
inline LockMode ModeBeside(const Holder& waiter) {
  return waiter.mode == LockMode::kShared ? LockMode::kShared : LockMode::kPin;
}

// An inode with its locks. They share a record, because nearly all entries need both.
struct Node {
  Inode inode;
  LockState content{};
  LockState file_locks{};

  LockState& lock(LockPart part) { return part == LockPart::kContent ? content : file_locks; }
};
void Fields(auto& io, Is<Node> auto& v) {
  io(v.inode, v.content, v.file_locks);
  io.Tail(v.content.changes > 0 || v.file_locks.changes > 0, v.content.changes,
          v.file_locks.changes);
  io.Tail(!v.content.last_changes.empty() || !v.file_locks.last_changes.empty(),
          v.content.last_changes, v.file_locks.last_changes);
}

// Mounts cache the names of snapshots under this lock. It is free for that, because the kernel keeps the
// file locks of directories to itself. It needs Head::merges.
inline constexpr LockId kSnapshotsLock{kRootIno, LockPart::kFileLocks};

struct Segment {
  objects::Slice slice;
  uint32_t live = 0;   // bytes that live chunks name
  uint64_t holds = 0;  // pieces that name it in versions of chunks

  bool named() const { return live > 0 || holds > 0; }  // always, between entries
  // The cleaner could free so many if there were no snapshots.
  uint64_t held_bytes() const { return holds > 0 ? uint64_t{slice.length} - live : 0; }
};
void Fields(auto& io, Is<Segment> auto& v) {
  io(v.slice, v.live);
  io.Tail(v.holds > 0, v.holds);
}

struct Snapshot {
  std::string name;
  int64_t time = 0;  // in seconds since 1970
  bool scheduled = false;
  uint64_t inodes = 0;
  uint64_t data_bytes = 0;
  bool gives_way = false;  // the default schedule has taken it, and no other has kept it since
};
void Fields(auto& io, Is<Snapshot> auto& v) {
  io(v.name, v.time, v.scheduled, v.inodes, v.data_bytes);
  io.Tail(v.gives_way, v.gives_way);
}

struct SnapshotState {
  uint64_t last = 0;  // the highest number that a snapshot has had
  Schedule schedule;
  std::string prune_from;     // the key at which cmd::Prune goes on; empty: it has no work
  bool prune_again = false;   // another snapshot was removed during this round
  int64_t default_since = 0;  // when the default schedule began, or last took a snapshot
};
void Fields(auto& io, Is<SnapshotState> auto& v) {
  io(v.last, v.schedule, v.prune_from, v.prune_again);
  io.Tail(v.default_since != 0, v.default_since);
}

Status DamagedRecord();

template <class T>
bool DecodeRecord(std::string_view bytes, T* record) {
  return codec::Decode(bytes, *record);
}

// For apply::Records.
struct RecordFormat {
  static void Encode(const auto& record, std::string* to) {
    to->clear();
    codec::Append(to, record);
  }
  static bool Decode(std::string_view bytes, auto* record) { return DecodeRecord(bytes, record); }
  static Status Damaged() { return DamagedRecord(); }
};

// `from` is the store or its transaction. False: there is no such record.
Result<bool> ReadRecord(auto& from, std::string_view key, auto* record) {
  return apply::ReadRecord<RecordFormat>(from, key, record);
}

// Visits the first `max` records of [from, to). Returns the key from which the next page goes on, or
// nothing if it has come to the end. `visit` must not use the store.
Result<std::optional<std::string>> ReadPage(mvcc::Store& store, std::string_view from,
                                            std::string_view to, size_t max, mvcc::Visitor visit);

}  // namespace cairn::mount

// Wal: the durable log of a process, shared by all its groups. It has pre-allocated, recycled
// segments and one writer. A single fdatasync serves all waiting writes of all groups.
// docs/reference/formats/disk.md#log describes the format, and what each kind of damage means.
//
// Append buffers a write, which goes to the disk at the end of the executor's turn. The loop writes
// small batches itself, which saves two thread hops; a worker writes the others. While one sync
// runs, later writes gather for the next.
//
// All calls and completions are on the executor's thread.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <vector>

#include "src/base/check.h"
#include "src/env/env.h"
#include "src/raft/types.h"

namespace cairn::wal {

// The id of a new log. Never 0, which means unknown.
inline uint64_t DrawLogId(Random& random) { return random.Next() | 1; }

struct Options {
  std::string directory;
  uint64_t log_id = 0;  // of a new log; 0: a random one
  uint64_t segment_bytes = 64ull << 20;
  // The loop writes and syncs a batch of at most this size itself, if the last sync was quick. The
  // worker does the others. 0: always the worker.
  size_t inline_sync_bytes = 64 << 10;
  // Empty segments kept for reuse beyond the one in use.
  uint32_t spare_segments = 2;
  // Open the log although data of entries is damaged, if it is known which entries they are: see
  // Wal::Lost. A head is rewritten if one of its two copies is damaged.
  bool go_on_without_data = false;
};

// A group's state as the log holds it.
struct GroupState {
  raft::HardState hard_state;
  raft::LogShape log;
};

// Where a check of the disk continues. Default: at the beginning.
struct CheckPlace {
  uint64_t segment = 0;
  uint64_t offset = 0;
  uint64_t sequence = 0;  // of the next record; 0: not known
  uint64_t previous = 0;  // and its link to the one before
};

// One write of one group. It is atomic unless it is too large for one record. If `entries` is not
// empty, the group's log is cut to entries[0].index - 1 first.
struct Write {
  GroupId group;
  std::optional<raft::HardState> hard_state;
  std::vector<raft::Entry> entries;
  bool sync = true;  // false: may wait for the next write that syncs (a commit index alone)
  // A snapshot replaces the log up to this id. All old entries are removed before `entries` are
  // added, and the log begins again after the id. If the log holds the id, Cut is enough.
  std::optional<raft::EntryId> reset = {};
  // Its group is busy, and yields to a quiet one. A record of such writes alone is synced by the
  // worker, and no record waits for more of them.
  bool yields = false;
  // Beyond one in each entry. The log only judges by this how busy its groups are.
  size_t further_commands = 0;
};

// How far back a group needs the log.
struct Reach {
  // From the beginning of the oldest segment that it needs to the log's end, whoever wrote them.
  uint64_t bytes = 0;
  // A cut up to here releases that segment. 0: the segment is still being written, or the log has
  // no other group that could suffer.
  LogIndex oldest_until = {};
};

struct Stats {
  uint64_t syncs = 0;
  uint64_t bytes_written = 0;  // if this does not rise, Replica::HoldLog has no limit
  uint64_t records = 0;
  env::Duration last_sync{0};
  uint64_t retained_bytes = 0;  // in segments that are still needed
  uint32_t segments = 0;
};

class Wal {
 public:
  // Ok: the write is durable. Otherwise the disk has failed: every later write fails too, and the
  // owner must stop. The writes of a group complete in the order in which they were given.
  using Done = absl::AnyInvocable<void(const Status&)>;
  // Gets the duration of each sync (for a histogram).
  using SyncObserver = absl::AnyInvocable<void(env::Duration)>;

  // Opens or creates the log in options.directory and recovers it. A torn tail is cut, because it
  // was never acknowledged. DataLoss: the log is damaged, and nothing on the disk was changed. The
  // message has segment, offset and kind.
  static Result<std::unique_ptr<Wal>> Open(env::Env env, Options options);
  virtual ~Wal() = default;

  // The groups that were written and have not ended, in order of id.
  virtual std::vector<GroupId> Groups() const = 0;
  // The most groups that may exist at once. Each segment begins with the states of all.
  virtual size_t max_groups() const { return SIZE_MAX; }
  // The state from which a group's replica starts; empty for an unknown group. It includes all
  // writes and cuts so far. So a group that was written since Open must be closed first.
  virtual GroupState Recovered(GroupId group) const = 0;
  // The group's replica is gone. Its writes go on, but no completion of an earlier Append or Mend
  // runs any more. `done` runs, as for Append, when all its writes are durable.
  // A replica calls neither this nor End, so the log of another program may leave them out.
  virtual void Close(GroupId /*group*/, Done /*done*/) { CHECK(false, "this log closes no group"); }
  // Closes the group, and forgets its entries and its hard state. `done` runs when that is durable;
  // a crash before it may leave the group as it was. Only then may the id be written again.
  virtual void End(GroupId /*group*/, Done /*done*/) { CHECK(false, "this log ends no group"); }

  // `done` never runs inside the call, and must not destroy the Wal. Entries follow the log without
  // a gap, and their terms never fall. An entry has at most max_entry_bytes() of data.
  virtual void Append(Write write, Done done) = 0;
  virtual size_t max_entry_bytes() const = 0;

  // The entries [first, last] of a group, as many as fit into `max_bytes` of data, but at least
  // one. They must have been appended, durable or not, and not be cut. DataLoss: the first one does
  // not match its checksum. Once the log has failed, the result is always that error.
  virtual Result<std::vector<raft::Entry>> Read(GroupId group, LogIndex first, LogIndex last,
                                                size_t max_bytes) = 0;
  // The same for a replica, whose log may be on another loop. `done` may run inside the call.
  using ReadDone = absl::AnyInvocable<void(Result<std::vector<raft::Entry>>)>;
  virtual void ReadAsync(GroupId group, LogIndex first, LogIndex last, size_t max_bytes,
                         ReadDone done) {
    done(Read(group, first, last, max_bytes));
  }
  // The group's changes of the configuration in [first, last], for the start of its replica. It skips
  // entries that are Lost. Other errors as Read.
  virtual Result<std::vector<raft::Entry>> ReadConfs(GroupId group, LogIndex first, LogIndex last);
  // Where they are, without a read. Only a member with several loops needs it.
  virtual std::vector<LogIndex> ConfIndexes(GroupId /*group*/) const {
    CHECK(false, "this log has no list of the changes");
    return {};
  }

  // Entries that the log knows but whose data is damaged, in order of index. They were found when
  // the log was opened, by Read or by Check. docs/internals/snapshots.md#damage
  virtual std::vector<raft::EntryId> Lost(GroupId group) const = 0;
  // Writes the data of a lost entry again, in its place. `done` gets Ok when the data is durable.
  // It also gets Ok if the process had no free descriptor. Then the entry stays lost, and the
  // caller tries again. False: the entry is not lost, or this is not its data.
  virtual bool Mend(GroupId group, const raft::Entry& entry, Done done) = 0;

  // Reads and checks about `about_bytes` of the durable log, on a worker. Ok: where to continue, or
  // a default place at the end. From then on Lost() includes the damaged data. A damaged head is
  // rewritten if its other copy is intact. Other damage is DataLoss, and the log leaves that
  // segment: see DamagedUpTo. Run one check at a time.
  using CheckDone = absl::AnyInvocable<void(Result<CheckPlace>)>;
  virtual void Check(CheckPlace from, uint64_t about_bytes, CheckDone done) = 0;
  // A check or a read may find a segment damaged beyond repair. This process still knows what was
  // in it, but would not after a restart. Returns the last of the group's entries in that segment
  // or older ones; 0: there are none. New writes go to another segment. Once all groups are cut up
  // to here, the damaged segment is removed.
  virtual LogIndex DamagedUpTo(GroupId group) const = 0;

  // The group no longer needs its entries up to `upto`, an id that the log holds. Segments without
  // a needed entry are recycled. The cut becomes durable with a later write; a crash before that
  // forgets it.
  virtual void Cut(GroupId group, raft::EntryId upto) = 0;

  // The disk space of the group's own writes, from the first segment that it needs.
  virtual uint64_t RetainedBytes(GroupId /*group*/) const { return stats().retained_bytes; }
  // The disk space that the group's own writes have taken, cut or not. Only differences matter.
  virtual uint64_t WrittenBytes(GroupId /*group*/) const { return stats().bytes_written; }
  virtual Reach ReachOf(GroupId group) const { return {.bytes = RetainedBytes(group)}; }

  // Lets the log use segments again without filling them first, which halves its writes. Releases
  // up to 0.2 refuse it from then on. Once `done` gets Ok, that holds for ever.
  virtual void Upgrade(Done /*done*/) { CHECK(false, "this log has no newer format"); }

  // Why it takes no more writes. Ok while it works.
  virtual Status failure() const { return OkStatus(); }
  virtual Stats stats() const = 0;
  virtual void SetSyncObserver(SyncObserver observer) = 0;
};

}  // namespace cairn::wal

// GroupLogs: every group's log twice: as Append and Cut have left it, and as the records describe
// it. The difference waits to be written.
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "src/replication/wal/group_log.h"
#include "src/replication/wal/record_builder.h"
#include "src/replication/wal/wal.h"
#include "src/replication/wal/write_queue.h"

namespace cairn::wal {

class GroupLogs {
 public:
  explicit GroupLogs(std::map<GroupId, GroupLog> recovered);

  // Null: there is no such group.
  GroupLog* Find(GroupId group);
  const GroupLog* Find(GroupId group) const;
  std::vector<GroupId> Ids() const;
  size_t size() const { return groups_.size(); }

  // ---- As the callers know them ----
  void Append(const Write& write);
  // The group is gone at once. Its id stays taken until OnEndRecorded.
  void End(GroupId id);
  // False: the log was cut there before.
  bool MaybeCut(GroupId group, raft::EntryId upto);
  bool HasWaitingCuts() const { return !cut_.empty(); }
  // The most that the waiting cuts can take in a record's meta.
  uint64_t WaitingCutBytes() const { return cut_.size() * kCutSectionBytes; }

  // ---- As the records describe them ----
  // Adds the groups' states, with which the first record of a segment begins.
  void AddStates(RecordBuilder* builder) const;
  // A record at `segment` and `offset` holds the write, which takes `bytes` of it.
  void OnRecorded(const Write& write, uint64_t segment, uint64_t offset, uint64_t bytes);
  void OnEndRecorded(GroupId id);
  // Adds the cuts that may already be written. `queue` holds the writes that
  // are in no record yet.
  void AddCuts(const WriteQueue& queue, RecordBuilder* builder);
  // The lowest segment that holds a needed entry, or `active` if none does.
  uint64_t FirstNeededSegment(uint64_t active) const;

 private:
  struct Recorded {
    raft::HardState hard_state;
    raft::EntryId base;
    LogIndex last;
  };
  struct Group {
    GroupLog log;
    std::optional<Recorded> recorded;  // nullopt: no record names the group
    size_t resets_waiting = 0;         // writes that reset the group and are in no record yet
    bool ending = false;
    std::optional<uint32_t> lowest;  // as counted in needed_
  };
  // Call it whenever the group's lowest segment may have changed.
  void Recount(Group& group);

  std::map<GroupId, Group> groups_;
  // The groups whose log may begin later than the records say: after a cut, a reset or an end.
  std::set<GroupId> cut_;
  std::map<uint32_t, size_t> needed_;  // for how many groups a segment is the lowest needed one
};

}  // namespace cairn::wal

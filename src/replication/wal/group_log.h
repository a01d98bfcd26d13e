// GroupLog: one group's log in memory: its hard state, the shape of the log, and where on the disk
// its entries are. Recovery builds it record by record; then the Wal updates it.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "src/raft/types.h"

namespace cairn::wal {

// This record has the entries of a group from `first` up to the next RecordRef's `first`.
struct RecordRef {
  LogIndex first;
  uint32_t segment = 0;
  uint32_t offset = 0;
};
static_assert(sizeof(RecordRef) == 16);

// What is known about an entry whose data does not match its checksum, and where that data is.
struct LostData {
  Term term;
  raft::EntryType type = raft::EntryType::kNormal;
  uint64_t checksum = 0;
  uint32_t length = 0;
  uint32_t segment = 0;
  uint64_t at = 0;
};

class GroupLog {
 public:
  const std::map<LogIndex, LostData>& lost() const { return lost_; }
  // What is known about this entry if its data is lost; otherwise null.
  const LostData* FindLost(const raft::Entry& entry) const;
  // Records that an entry's data is lost. Also logs its place, for whoever maintains the disk.
  void Lose(LogIndex index, const LostData& data);
  // The entry's data is restored, unless another entry has replaced it meanwhile.
  void Regain(raft::EntryId id);

  const raft::HardState& hard_state() const { return hard_state_; }
  const raft::LogShape& shape() const { return shape_; }
  // The entries that change the configuration.
  const std::set<LogIndex>& confs() const { return confs_; }
  raft::EntryId base() const { return shape_.base; }
  LogIndex last() const { return shape_.last; }
  Term last_term() const {
    return shape_.runs.empty() ? shape_.base.term : shape_.runs.back().term;
  }

  void SetHardState(const raft::HardState& hard_state) { hard_state_ = hard_state; }
  // Recovery begins in the middle: the entries up to `last` are in segments that are not read.
  void StartFrom(raft::EntryId base, LogIndex last);

  // Whether an entry may follow. Indexes must have no gap and terms must never fall (Raft, section
  // 5.3).
  bool MayAppend(LogIndex first, Term term) const;
  // Cuts the log to first - 1; entries follow by Extend.
  void Truncate(LogIndex first);
  void Extend(Term term, raft::EntryType type);
  // The entries from `first` on are now in the record at this place, and take `bytes` of it.
  void Place(RecordRef ref, uint64_t bytes);

  // Whether this id is in the log or is its base.
  bool Holds(raft::EntryId id) const;
  // The entries up to `upto` are no longer needed.
  void Cut(raft::EntryId upto);
  // A new base is later than the old one. Only a witness, whose base is its last entry, may get a
  // lower index from the leader of a later term.
  bool MayReset(raft::EntryId to) const { return to.index > base().index || to.term > base().term; }
  // Removes all entries. The log begins again after `base`.
  void Reset(raft::EntryId base);

  // The lowest segment that holds a needed entry.
  std::optional<uint32_t> LowestSegment() const;
  // The last entry whose record is in this segment or a lower one; 0: there is none.
  LogIndex LastUpToSegment(uint64_t segment) const;
  // The disk space of the group's writes, from the lowest segment with a needed entry on.
  uint64_t RetainedBytes() const;
  // The disk space of all writes that were placed, also of those that are cut.
  uint64_t written_bytes() const { return written_bytes_; }
  // The number of writes that hold the needed entries.
  size_t writes() const { return refs_.size(); }
  // The first entry after the base whose record is unknown; nullopt if all are known.
  std::optional<LogIndex> FirstUnplaced() const;
  // The record that holds `index`, and the last entry that it still holds.
  struct Found {
    RecordRef ref;
    LogIndex last;
  };
  Found Find(LogIndex index) const;

 private:
  Term TermOf(LogIndex index) const;
  void DropUnneeded();

  raft::HardState hard_state_;
  raft::LogShape shape_;
  std::deque<RecordRef> refs_;  // first strictly rising
  // The group's share of each segment, in order. Replaced entries count, because they still take
  // space.
  struct Part {
    uint32_t segment;
    uint64_t bytes;
  };
  std::vector<Part> parts_;
  uint64_t written_bytes_ = 0;
  std::map<LogIndex, LostData> lost_;
  std::set<LogIndex> confs_;
};

}  // namespace cairn::wal

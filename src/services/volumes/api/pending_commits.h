// PendingCommits: the commits that a leader has appended to its log, and has not applied yet. Each
// builds on the one before, and the first on the head. The next writer may build on the last, so that
// all of them share a sync (docs/internals/volumes.md#early-turns).
//
// It only predicts. The comparison with the base refuses a commit that builds on a wrong prediction.
#pragma once

#include <cstddef>
#include <deque>
#include <string>

#include "src/base/types.h"
#include "src/services/volumes/state/records.h"

namespace cairn::volumes {

class PendingCommits {
 public:
  struct Entry {
    Ticket by;
    Snapshot result;
    LogIndex latest;  // its place in the log is not beyond this one
    std::string blocks;
  };

  // False: the commit does not follow the last one, or is too large to be handed on.
  bool MaybeAdd(const Snapshot& head, Ticket by, const Write& write, LogIndex latest);
  // Drops those that are applied, and all if one was refused. True: the head was one of them.
  bool MaybeRetire(const Snapshot& head, LogIndex applied);
  void Clear() { entries_.clear(); }

  // An encoded Reply. Its snapshot is `head`, and it has the result and the changes of all entries.
  std::string Describe(const Snapshot& head) const;
  const std::deque<Entry>& entries() const { return entries_; }
  bool empty() const { return entries_.empty(); }

 private:
  std::deque<Entry> entries_;
};

}  // namespace cairn::volumes

// LogRoom: divides the room in a leader's log, which is full while too much is uncommitted.
#pragma once

#include <cstdint>
#include <optional>

#include "src/raft/types.h"

namespace cairn::replica {

class LogRoom {
 public:
  // A command found no room since this turn's Share began, so others need not try.
  bool full() const { return full_; }
  void FoundFull() { full_ = true; }

  // The log is full once a command of `term` has the index `end`. nullopt: only bytes count.
  void EndAt(Term term, std::optional<LogIndex> end) {
    end_ = end.value_or(LogIndex(UINT64_MAX));
    // A command of an earlier term may be gone from the log, and would then hold its place forever.
    if (last_.term != term) last_ = {term, LogIndex()};
  }
  bool counts_entries() const { return end_ != LogIndex(UINT64_MAX); }
  void NoteAppended(raft::EntryId command) {
    last_ = command;
    if (command.index >= end_) full_ = true;
  }
  raft::EntryId last() const { return last_; }

  // Submits our clients' commands and those of other members, which take turns in going first. Each
  // function returns false if the log had no room for any of its commands. Then it goes first
  // again, because otherwise a large command might wait forever.
  template <class Ours, class Forwarded>
  void Share(Ours submit_ours, Forwarded submit_forwarded) {
    const bool ended = last_.index >= end_;
    full_ = ended;  // as far as we know
    const bool any = ours_first_ ? submit_ours() : submit_forwarded();
    ours_first_ ? submit_forwarded() : submit_ours();
    if (any && !ended) ours_first_ = !ours_first_;
  }

 private:
  raft::EntryId last_;  // the newest command
  LogIndex end_{UINT64_MAX};
  bool full_ = false;
  bool ours_first_ = false;  // in the next turn
};

}  // namespace cairn::replica

// The plain data of Raft: entries, durable state and configurations. Each type says what makes it
// valid. Sources: Ongaro and Ousterhout 2014 (figure 2) and Ongaro's dissertation (2014).
#pragma once

#include <cstdint>
#include <vector>

#include "src/base/bytes.h"
#include "src/base/types.h"

namespace cairn::raft {

// Identifies an entry. If two logs hold an entry with the same id, they are identical up to that
// entry (log matching, figure 3).
struct EntryId {
  Term term;
  LogIndex index;
  friend auto operator<=>(const EntryId&,
                          const EntryId&) = default;  // section 5.4.1: later term first
};

enum class EntryType : uint8_t {
  kNormal = 0,      // data is for the state machine
  kNoOp = 1,        // a new leader writes it at the start of its term; no data
  kConfChange = 2,  // data is an encoded ConfEntry: see conf_change/conf_change.h
};

struct Entry {
  Term term;
  LogIndex index;
  EntryType type = EntryType::kNormal;
  SharedBytes data;

  EntryId id() const { return {term, index}; }
  friend bool operator==(const Entry&, const Entry&) = default;
};

// What must survive a crash besides the log (figure 2, "persistent state"). Term and vote are
// written in one record. `commit` is a hint that saves work after a restart, so it needs no sync of
// its own.
struct HardState {
  Term term;
  NodeId vote;      // kNobody: no vote in this term
  LogIndex commit;  // never above the last index written before it or with it
  // The longest vote promise that a leader with a lease may have received from us, on the lease
  // clock (Clock in raw_node.h). After a restart the node waits this long, whatever its settings
  // are then.
  uint64_t vote_promise = 0;
  friend bool operator==(const HardState&, const HardState&) = default;
};

// The members of a group. `voters_outgoing` is empty outside a joint configuration (dissertation
// 4.3). Each list is sorted and has no duplicates. Learners are in neither voter list.
// `learners_next` are outgoing voters that become learners when the group leaves the joint
// configuration.
struct ConfState {
  std::vector<NodeId> voters;
  std::vector<NodeId> voters_outgoing;
  std::vector<NodeId> learners;
  std::vector<NodeId> learners_next;
  bool auto_leave = false;
  // The members, among those above, that keep no data and never lead (docs/operating/witness.md).
  // Each list of voters has at most one witness, and at least one voter with data.
  std::vector<NodeId> witnesses = {};
  friend bool operator==(const ConfState&, const ConfState&) = default;
};

// Replaces the log up to `last`: the state machine and the configuration as of that entry.
struct Snapshot {
  EntryId last;
  ConfState conf;
  friend bool operator==(const Snapshot&, const Snapshot&) = default;
};

// A requested change of the configuration.
enum class ConfChangeKind : uint8_t {
  kAddVoter = 0,    // a new node, or a learner to promote
  kAddLearner = 1,  // a new node, or a voter to demote
  kRemove = 2,
  // Marks a member as a witness for good. A new node begins as a learner; kAddVoter promotes it.
  kAddWitness = 3,
};
struct ConfChange {
  ConfChangeKind kind = ConfChangeKind::kAddVoter;
  NodeId node;
  friend bool operator==(const ConfChange&, const ConfChange&) = default;
};

// How to get from the old configuration to the new one.
enum class Transition : uint8_t {
  kShortest = 0,  // one step where that is safe, otherwise kJoint
  // Through a joint configuration, which the leader leaves as soon as it is committed. No member
  // leaves before that, so undoing the change never finds a removed member already gone.
  kJoint = 1,
  kStayJoint = 2,  // the same, but the application decides when to leave it
};

// A run of entries with the same term, from `first` up to the next run. A whole log has only a few
// runs, so the core knows the term of every entry without holding the entries.
struct TermRun {
  Term term;
  LogIndex first;
  friend bool operator==(const TermRun&, const TermRun&) = default;
};

// The outline of a log, without its data. Entries (base.index, last] exist. `base` is the entry
// before the first one; it is (0,0) for a log that was never compacted. `runs` cover the entries in
// order, with strictly rising terms.
struct LogShape {
  EntryId base;
  LogIndex last;
  std::vector<TermRun> runs;
  friend bool operator==(const LogShape&, const LogShape&) = default;
};

enum class Role : uint8_t { kFollower, kPreCandidate, kCandidate, kLeader };

// Identifies a read request. Ids start at a random number, so they are unique within a process and
// across its restarts.
struct ReadId : StrongInt<ReadId> {
  using StrongInt::StrongInt;
};

// Identifies one write to the log. Ids rise strictly during the lifetime of a RawNode.
struct WriteId : StrongInt<WriteId> {
  using StrongInt::StrongInt;
};

}  // namespace cairn::raft

// The messages between nodes. Each has its own small struct; `Message` adds sender, receiver and
// term.
#pragma once

#include <variant>

#include "src/raft/entries.h"
#include "src/raft/types.h"

namespace cairn::raft {

// Asks: "would you vote for me in this message's term?", which is the sender's term + 1
// (dissertation 9.6).
struct RequestPreVote {
  EntryId last;  // the sender's last entry
};
// The term of a grant is the request's. The term of a refusal is the greater of the two nodes' own
// terms.
struct RequestPreVoteReply {
  bool granted = false;
};
struct RequestVote {
  EntryId last;
  bool by_transfer = false;  // the leader itself asked for this election (TimeoutNow)
};
struct RequestVoteReply {
  bool granted = false;
};

struct AppendEntries {
  EntryId prev;        // the entry before the first of `entries`
  Entries entries;     // empty for a probe
  LogIndex commit;     // the leader's commit index
  uint64_t round = 0;  // see Heartbeat
  // A note goes to a witness, and has no entries and no commit index. `prev` is of the message's
  // term, and the witness takes it as the end of its own log.
  bool note = false;
  uint64_t readmits = 0;  // not 0: the note is also the Readmission for this rejoin request
};

// Accepted: the log up to `match` equals the leader's and is durable here.
// Refused: the log has no entry `rejected`. `hint` tells the leader where to look next: the
// follower's last entry with index <= rejected.index and term <= rejected.term. This skips whole
// terms at a time.
struct AppendEntriesReply {
  bool accepted = false;
  LogIndex match;     // accepted only
  LogIndex rejected;  // refused only: the request's prev.index, which identifies stale refusals
  EntryId hint;       // refused only
  uint64_t round = 0;
};

// Confirms leadership and carries what needs no log entry. Each round of confirmation in a term has
// a higher `round`, and the reply returns it. When a majority has replied with round >= r, every
// read registered before round r began is confirmed (dissertation 6.4). AppendEntries carries
// `round` too. Rounds begin at 1. A Heartbeat with round 0 only announces a new commit index and
// gets no reply.
struct Heartbeat {
  // min(leader's commit index, receiver's match), so the receiver can always commit it.
  LogIndex commit;
  // Every member of the configuration holds the log durably up to here, so it may be compacted.
  LogIndex everywhere;
  uint64_t round = 0;
};
// The sender votes for nobody for `promise` on its lease clock, starting when the heartbeat arrived
// (dissertation 6.2). It still votes when its leader itself asks for an election. 0: no promise.
struct HeartbeatReply {
  uint64_t round = 0;
  uint64_t promise = 0;
};

// A follower asks the leader for a read index (dissertation 6.4, last paragraph).
struct ReadIndex {
  ReadId id;
};
struct ReadIndexReply {
  ReadId id;
  LogIndex index;
};

// The leader asks the receiver to start an election immediately (dissertation 3.10).
struct TimeoutNow {};

// The leader offers a snapshot because its log no longer holds the entries, or because sending them
// costs more. The snapshot's data does not pass through the core. The follower reports success as
// for entries: AppendEntriesReply with match >= last.index.
struct InstallSnapshot {
  Snapshot snapshot;
};
// Accepted: the follower is fetching a snapshot up to `index`. Refused: it could not get the
// snapshot.
struct InstallSnapshotReply {
  LogIndex index;
  bool accepted = false;
};

// A follower that has lost its promises (docs/internals/snapshots.md#damage) sends this instead of
// every acknowledgement. The leader must not count it towards any majority until it is readmitted.
// The node draws a new `number` at each start, never 0. `match` is as in AppendEntriesReply.
struct RejoinRequest {
  uint64_t number = 0;
  LogIndex match;
};
using Plea = RejoinRequest;  // its name up to 0.3
// The leader's answer to a RejoinRequest. It appended the entry at `index` after that arrived,
// and a quorum that does not count the receiver has committed it.
struct Readmission {
  uint64_t number = 0;
  LogIndex index;
};

// Programs may visit all of these, so the list never grows. New messages are variants of these.
using MessageBody =
    std::variant<RequestPreVote, RequestPreVoteReply, RequestVote, RequestVoteReply, AppendEntries,
                 AppendEntriesReply, Heartbeat, HeartbeatReply, ReadIndex, ReadIndexReply,
                 TimeoutNow, InstallSnapshot, InstallSnapshotReply, RejoinRequest, Readmission>;

struct Message {
  NodeId from;
  NodeId to;
  Term term;
  MessageBody body;
};

}  // namespace cairn::raft

// Progress: what a leader knows about one member's log, and how it sends to that member.
//
//   Probe      The leader does not know where the logs diverge. It sends one AppendEntries at a
//              time, and the hints in refusals move `next` back.
//   Replicate  The logs are equal up to `match`. The leader sends messages without waiting for
//              replies (pipelining). `next` runs ahead, and Inflights limits how far.
//   Snapshot   The leader's log no longer holds the next entries, or a snapshot is cheaper. The
//              leader offers a snapshot and otherwise sends only heartbeats.
//
// `match` only rises, and only when the member itself confirms more. `next` > `match` always holds.
#pragma once

#include <cstdint>
#include <optional>
#include <vector>

#include "src/raft/raw_node.h"
#include "src/raft/tracker/inflights.h"
#include "src/raft/tracker/pace.h"
#include "src/raft/types.h"

namespace cairn::raft::tracker {

struct Progress {
  Progress(NodeId node, LogIndex next_index, uint64_t now, const Config& config)
      : id(node),
        next(next_index),
        last_heard(now),
        inflights(config.max_inflight_messages, config.max_inflight_bytes),
        round_end(next_index.Prev()),
        round_began(now),
        pace(next_index, now) {}

  NodeId id;
  LogIndex match;  // the member's log is durable and equal to ours up to here
  LogIndex next;   // the next entry to send
  // The highest index covered by any AppendEntries or snapshot offer of this term. No valid
  // acknowledgement can exceed it.
  LogIndex sent;
  ProgressState state = ProgressState::kProbe;
  uint64_t last_heard;       // tick of its last message in this term
  uint64_t round_acked = 0;  // the highest round of confirmation that it answered
  // Leases: the highest round that the member answered with a sufficient promise. `without_lease`:
  // its latest promise was too short.
  uint64_t round_promised = 0;
  bool without_lease = false;
  // The highest commit index sent to it, even if that message was lost.
  LogIndex commit_sent;
  Inflights inflights;  // Replicate only

  // Probe: a probe is in flight. Nothing else is sent until it is answered or considered lost.
  bool probe_sent = false;
  // Replicate: an empty AppendEntries is due, to find out whether everything before `next` arrived.
  // Probe: the next probe repeats the last one without entries, because those may have arrived.
  bool verify = false;
  // The member has acknowledged nothing since the last heartbeat although entries are outstanding.
  // Its reply to the next heartbeat shows that it is alive, and then starts a new probe or
  // verification.
  bool stalled = false;
  LogIndex match_at_heartbeat;

  // Dissertation 4.2.1. Catching up happens in rounds; each ends at the index where the log ended
  // when the round began. A member has caught up when its last round took less than an election
  // timeout.
  bool caught_up = false;
  LogIndex round_end;
  uint64_t round_began = 0;  // tick
  // Starts over: the first round ends at `end`.
  void BeginRound(LogIndex end, uint64_t now);
  void UpdateCaughtUp(LogIndex last, uint64_t now, uint32_t election_ticks);

  // A witness gets no entries and is always in Replicate. Its `sent` and `match` count notes.
  bool witness = false;
  void SetWitness(bool is_witness);
  Pace pace;  // of a voter with data, while there is a witness

  // The number of failed attempts to transfer leadership to this member, and the tick of the last
  // one. The member may be unable to lead and unable to say so.
  uint32_t transfers_failed = 0;
  uint64_t transfer_failed_at = 0;

  // The node is no longer a member. It counts for nothing and is only sent the entry that tells it
  // so.
  bool leaving = false;
  uint64_t left_at = 0;  // tick

  // The node has lost its promises and reports this with the number `rejoin_nonce` (0: it has not),
  // so it counts for nothing. `rejoin_after` is where our log ended when we first heard the rejoin
  // request. Answers to rounds from `rejoin_round` on were sent after the loss. See rejoin.cc.
  uint64_t rejoin_nonce = 0;
  LogIndex rejoin_after;
  uint64_t rejoin_round = 0;
  // Resets everything known about the node, except its kind, its pace and that it is leaving.
  void BeginAnew(LogIndex next_index, uint64_t now, const Config& config);
  // The index up to which this member counts towards a commit.
  LogIndex Counted() const;

  // Snapshot: whether the caller was asked for a snapshot, and the one that it offered.
  bool snapshot_asked = false;
  std::optional<Snapshot> snapshot;

  // The pending LogRead for this member (0: none), and its result until that is sent. A result that
  // no longer starts at `next` is discarded.
  uint64_t read_id = 0;
  LogIndex read_first;
  Entries fetched;

  // Starts probing at `next_index`, but at least at match + 1.
  void BecomeProbe(LogIndex next_index);
  // Sends entries from match + 1 on.
  void BecomeReplicate();
  void BecomeSnapshot();

  // The member confirms `index`. Returns true if `match` rose.
  bool MaybeUpdateMatch(LogIndex index);

 private:
  void ForgetSent();
};

}  // namespace cairn::raft::tracker

// Voters: the witness's vote in each group, and the log that keeps their promises.
//
// A group begins here with its first message. If the log knows nothing of it, the witness either
// never promised anything in it, or has forgotten that. One number in the log tells which: the
// *horizon*. A group up to the horizon may have been forgotten, so it begins with a rejoin request
// (docs/internals/snapshots.md#damage). A new log has no horizon, and all groups ask to rejoin.
//
// No timer runs for a group. A witness does nothing on its own, so the core gets its ticks when the
// next input arrives.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <optional>
#include <set>
#include <vector>

#include "src/cluster/witness/frames.h"
#include "src/env/executor.h"
#include "src/env/log_limit.h"
#include "src/net/transport/transport.h"
#include "src/raft/raw_node.h"
#include "src/replication/replica/options.h"
#include "src/replication/wal/wal.h"

namespace cairn::witness {

// The log keeps the horizon as the term of this group, so the two are only ever lost together.
inline constexpr GroupId kHorizonGroup{UINT64_MAX};

struct VotersStatus {
  // Of the first group.
  Term term = {};
  NodeId leader = kNobody;  // if it was heard within an election timeout
  raft::EntryId noted = {};

  size_t groups = 0;     // in which this witness may vote
  size_t rejoining = 0;  // that ask for it, and have not admitted it yet
};

class Voters {
 public:
  // The references outlive it. `failed` runs at most once, and nothing is sent from then on.
  // DataLoss: the disk has lost what it had confirmed.
  Voters(env::Executor& executor, const replica::Options& options, wal::Wal& wal,
         transport::Sender& sender, std::function<void(const Status&)> failed);

  void OnMessage(GroupId group, raft::Message message);
  void OnPeerLost(NodeId peer);
  // `roster` must have been read after this object was made. Forgets the groups that have ended.
  void Follow(Roster roster);

  const std::optional<Roster>& roster() const { return roster_; }
  VotersStatus status() const;

 private:
  struct Voter {
    raft::RawNode node;
    // It asks to rejoin, and its readmission is not being written yet. So the log must not learn of
    // it.
    bool unwritten = false;
    env::Time ticked = {};
    env::Time heard = {};  // its leader
  };

  Voter* Find(GroupId group);
  Voter& Open(GroupId group, bool rejoins);
  void TellTime(Voter& voter);
  void Touch(GroupId group);
  void RunTurn();
  void HandleReady(GroupId group, Voter& voter);
  void OnDurable(GroupId group, const raft::Persist& persist);
  void Send(GroupId group, const std::vector<raft::Message>& messages);
  // False if this or an earlier write has failed.
  bool Works(const Status& written);

  env::Executor& executor_;
  const replica::Options& options_;
  wal::Wal& wal_;
  transport::Sender& sender_;
  const std::function<void(const Status&)> failed_;
  const uint64_t started_;  // on the lease clock
  bool stopped_ = false;
  std::optional<GroupId> horizon_;
  std::optional<Roster> roster_;
  std::map<GroupId, Voter> voters_;
  size_t ending_ = 0;          // groups that are no longer in `voters_`, but still in the log
  std::set<GroupId> touched_;  // in this turn
  env::LogLimit full_limit_;
  env::TurnTask turn_;
};

}  // namespace cairn::witness

// SnapshotSource: makes a snapshot of this member's state when another member needs one, and offers
// it as long as it is useful.
//
//   state       next         when
//   Nothing     Making       a member needs a snapshot
//   Making      Offered      it is complete
//               Ending       it could not be made
//   Offered     Ending       nobody fetches it any more, it is damaged, or the log was cut after it
//   Ending      Nothing      its files are removed; if a member still needs one, another is made
//
// What each state leaves on the disk, if the set of files in use is N
// (src/store/mvcc/files/files_home.h):
//
//   Nothing    perhaps remains of the last one that could not be removed
//   Making     a part of (N+1).offer: a checkpoint, which is hard links to the files in use
//   Offered    (N+1).offer, and perhaps increments in (N+1).since-REVISION
//   Ending     a part of these
//
// A start removes all of that. Members that were fetching it are told that it is gone.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string>
#include <variant>

#include "src/base/lifetime.h"
#include "src/cluster/member/snapshots/offered_snapshot.h"
#include "src/cluster/member/snapshots/snapshot_member.h"
#include "src/env/routine.h"
#include "src/env/timer.h"
#include "src/replication/snapshot/piece_server.h"

namespace cairn::member {

class SnapshotSource {
 public:
  explicit SnapshotSource(const SnapshotMember& member);

  // This member leads, and its log does not hold what `peer` needs.
  void OnNeeded(NodeId peer);
  // `peer` asks any member for a snapshot that covers `least`.
  void OnAsked(NodeId peer, LogIndex least);
  // `from` fetches what is offered.
  void OnRequest(NodeId from, const snapshot::Request& request);
  void OnDamageReported(NodeId from, raft::EntryId last);

 private:
  struct Nothing {};
  struct Making {};
  struct Ending {};

  void Make();
  env::Routine<Status> MakeAndOffer();
  void Offer(snapshot::Manifest manifest, raft::ConfState conf);
  void OfferToPeers();
  void AnswerPeers();
  // If nobody asks for a piece by then, nobody is fetching it.
  env::Time UnusedAt() const;
  // Members that still need a snapshot get another one, which is begun after `pause`.
  void End(env::Duration pause);
  void SetTimer(env::Time at);
  // Makes another snapshot, or checks whether the offered one is still useful.
  void OnTimer();

  const SnapshotMember& member_;
  const std::string folder_;             // of the snapshot
  std::set<NodeId> needed_by_;           // peers that the core has no offer for yet
  std::map<NodeId, LogIndex> asked_by_;  // peers that have no answer yet, and what they need
  std::variant<Nothing, Making, OfferedSnapshot, Ending> state_;
  env::Timer timer_{
      member_.env.executor};  // runs while Offered, and while Nothing if a peer needs another one
  Lifetime lifetime_;
  std::optional<env::Routine<Status>> making_;
  snapshot::PieceServer server_;  // offers something exactly while the state is Offered
};

}  // namespace cairn::member

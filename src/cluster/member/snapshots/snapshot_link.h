// SnapshotLink: sends the messages between members about snapshots
// (docs/reference/formats/wire.md#snapshots). Any of them may be lost.
#pragma once

#include <string>

#include "src/net/transport/transport.h"
#include "src/replication/replica/replica.h"
#include "src/replication/snapshot/snapshot.h"

namespace cairn::member {

class SnapshotLink final : public snapshot::Link {
 public:
  // `sender` outlives it.
  SnapshotLink(GroupId group, transport::Sender& sender) : group_(group), sender_(sender) {}

  // The request for data, at the pace of source and fetching member.
  void Send(NodeId to, const snapshot::Request& request) override;
  void Send(NodeId to, snapshot::Piece piece) override;

  // Asks for a snapshot that covers `least`.
  void AskFor(NodeId to, LogIndex least);
  // The answer: this one can be fetched.
  void Offer(NodeId to, raft::EntryId last);
  // The data fetched from `to` is damaged, although each piece arrived as it was sent.
  void ReportDamage(NodeId to, raft::EntryId last);

 private:
  void Send(NodeId to, replica::FrameKind kind, std::string payload);

  const GroupId group_;
  transport::Sender& sender_;
};

}  // namespace cairn::member

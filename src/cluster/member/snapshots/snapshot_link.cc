#include "src/cluster/member/snapshots/snapshot_link.h"

#include <utility>

namespace cairn::member {

using replica::FrameKind;
using transport::Channel;

void SnapshotLink::Send(NodeId to, const snapshot::Request& request) {
  sender_.Send(
      to, Channel::kBulk,
      {static_cast<uint8_t>(FrameKind::kSnapshotRequest), snapshot::EncodeRequest(request), {}});
}

void SnapshotLink::Send(NodeId to, snapshot::Piece piece) {
  std::string head = snapshot::EncodePieceHead(piece);
  sender_.Send(
      to, Channel::kBulk,
      {static_cast<uint8_t>(FrameKind::kSnapshotPiece), std::move(head), {std::move(piece.bytes)}});
}

void SnapshotLink::AskFor(NodeId to, LogIndex least) {
  Send(to, FrameKind::kSnapshotWanted, snapshot::EncodeWanted({group_, least}));
}

void SnapshotLink::Offer(NodeId to, raft::EntryId last) {
  Send(to, FrameKind::kSnapshotOffered, snapshot::EncodeOffered({group_, last}));
}

void SnapshotLink::ReportDamage(NodeId to, raft::EntryId last) {
  Send(to, FrameKind::kSnapshotDamaged, snapshot::EncodeOffered({group_, last}));
}

void SnapshotLink::Send(NodeId to, FrameKind kind, std::string payload) {
  sender_.Send(to, Channel::kControl, {static_cast<uint8_t>(kind), std::move(payload), {}});
}

}  // namespace cairn::member

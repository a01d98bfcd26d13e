// What reaches a replica between its turns: requests of this process and its clients, and frames of
// other members. Each goes to the part that handles it in the next turn.
#include <algorithm>
#include <utility>

#include "src/base/log.h"
#include "src/raft/codec.h"
#include "src/replication/replica/errors.h"
#include "src/replication/replica/replica_impl.h"

namespace cairn::replica {
namespace {

// A member with other limits could send entries that our log does not accept.
bool FitsTheLog(const raft::Message& message, size_t max_entry_bytes) {
  const auto* append = std::get_if<raft::AppendEntries>(&message.body);
  return append == nullptr ||
         std::ranges::all_of(append->entries, [max_entry_bytes](const raft::Entry& entry) {
           return entry.data.size() <= max_entry_bytes;
         });
}

bool IsHeartbeat(const raft::Message& message) {
  return std::holds_alternative<raft::Heartbeat>(message.body) ||
         std::holds_alternative<raft::HeartbeatReply>(message.body);
}

}  // namespace

// ---- Requests ----

// Not Ok: why requests are refused.
Status ReplicaImpl::Refusal() const {
  if (!turns_.running()) return ServerStopped();
  // With this code clients try another member.
  if (!options_.damage.ok())
    return {StatusCode::kUnavailable, Reason::kDamaged, "this member's data is damaged"};
  return OkStatus();
}

Status ReplicaImpl::MayTake(std::string_view command) const {
  Status refusal = Refusal();
  return refusal.ok() ? commands_.MayTake(command) : refusal;
}

void ReplicaImpl::Propose(std::string_view command, env::Time deadline, ProposeDone done) {
  executor_.AssertCurrent();
  if (Status refusal = MayTake(command); !refusal.ok()) {
    commands_.CountFailure();
    return turns_.Answer(std::move(done), std::move(refusal));
  }
  fair_turns_.NoteWork();
  commands_.Take(raft::EntryType::kNormal, command, deadline, std::move(done));
}

void ReplicaImpl::ProposeConfChange(std::string_view command, env::Time deadline,
                                    ProposeDone done) {
  executor_.AssertCurrent();
  if (Status refusal = MayTake(command); !refusal.ok()) {
    return turns_.Answer(std::move(done), std::move(refusal));
  }
  commands_.Take(raft::EntryType::kConfChange, command, deadline, std::move(done));
}

Status ReplicaImpl::UndoConfChange(std::string_view command) {
  if (!turns_.running()) return stopped();
  const auto id = confs_.Undo(command);
  turns_.Request();
  return id.status();
}

void ReplicaImpl::ReadIndex(env::Time deadline, ReadDone done) {
  executor_.AssertCurrent();
  if (Status refusal = Refusal(); !refusal.ok()) {
    return turns_.Answer(std::move(done), std::move(refusal));
  }
  neighbour_.NoteRead();
  fair_turns_.NoteRead();
  reads_.Add(deadline, std::move(done));
}

void ReplicaImpl::AskLeader(std::string_view query, env::Time deadline, QueryDone done) {
  executor_.AssertCurrent();
  Status refusal = Refusal();
  if (refusal.ok()) refusal = asker_.MayTake(query);
  if (!refusal.ok()) return turns_.Answer(std::move(done), std::move(refusal));
  asker_.Take(query, deadline, std::move(done));
}

void ReplicaImpl::Campaign() {
  if (!turns_.running()) return;
  clock_.Tell();
  node_.Step(raft::Campaign{});
  turns_.Request();
}

void ReplicaImpl::OfferSnapshot(NodeId to, const raft::Snapshot& snapshot) {
  if (!turns_.running()) return;
  node_.Step(raft::SnapshotOffer{to, snapshot});
  turns_.Request();
}

void ReplicaImpl::SnapshotFailed(NodeId to, LogIndex index) {
  if (!turns_.running()) return;
  node_.Step(raft::SnapshotFailed{to, index});
  turns_.Request();
}

// ---- Other members ----

void ReplicaImpl::OnFrame(NodeId from, uint8_t kind, SharedBytes payload) {
  if (!turns_.running()) return;
  if (TakeFrame(from, static_cast<FrameKind>(kind), payload)) return;
  stats_.frames_not_understood += 1;
  log::Warn("frame from a peer not understood, dropped", {{"peer", from}, {"kind", kind}});
}

// False: the frame is invalid, or of another group.
bool ReplicaImpl::TakeFrame(NodeId from, FrameKind kind, const SharedBytes& payload) {
  const auto take = [this](auto frame, auto&& handle) {
    if (!frame.ok() || frame->group != options_.group) return false;
    handle(*frame);
    return true;
  };
  switch (kind) {
    case FrameKind::kRaft:
      return TakeMessage(from, payload);
    case FrameKind::kForward:
      fair_turns_.NoteWork();
      return take(DecodeForward(payload), [&](const auto& f) { forwarded_.OnForward(from, f); });
    case FrameKind::kForwardRefused:
      return take(DecodeForwardRefused(payload), [&](const auto& f) { commands_.OnRefused(f); });
    case FrameKind::kConfForward:
      return take(DecodeConfForward(payload),
                  [&](const auto& f) { forwarded_.OnConfForward(from, f); });
    case FrameKind::kConfRefused:
      return take(DecodeConfRefused(payload), [&](const auto& f) { commands_.OnConfRefused(f); });
    case FrameKind::kQuery:
      return take(DecodeQueries(payload.view()),
                  [&](const auto&) { responder_.OnQueries(from, payload); });
    case FrameKind::kAnswer:
      return take(DecodeAnswers(payload.view()), [&](const auto& f) { asker_.OnAnswers(f); });
    case FrameKind::kEntriesWanted:
      return take(DecodeEntriesWanted(payload.view()),
                  [&](const auto& f) { lost_.OnWanted(from, f); });
    case FrameKind::kEntryFound:
      return take(DecodeEntryFound(payload), [&](const auto& f) { lost_.OnFound(f); });
    case FrameKind::kSnapshotRequest:
    case FrameKind::kSnapshotPiece:
    case FrameKind::kSnapshotWanted:
    case FrameKind::kSnapshotOffered:
    case FrameKind::kSnapshotDamaged:
      if (snapshot_hooks_ != nullptr) snapshot_hooks_->OnFrame(from, kind, payload);
      return true;
  }
  return false;
}

// Like TakeFrame, for messages to the core.
bool ReplicaImpl::TakeMessage(NodeId from, const SharedBytes& payload) {
  auto decoded = raft::Decode(payload);
  // The transport has authenticated the peer and checked the frame. A peer must not send messages
  // in another's name.
  if (!decoded.ok() || decoded->group != options_.group || decoded->message.from != from ||
      !FitsTheLog(decoded->message, wal_.max_entry_bytes())) {
    return false;
  }
  clock_.Tell();
  if (IsHeartbeat(decoded->message)) {
    ticks_.NoteHeartbeat();
  } else {
    Wake();
    fair_turns_.NoteWork();
  }
  node_.Step(std::move(decoded->message));
  turns_.Request();
  return true;
}

void ReplicaImpl::OnPeerConnected(NodeId peer) {
  if (peer != soft_state_.leader) return;
  commands_.LeaderConnected();
  asker_.AskAllAgain();
  turns_.Request();
}

void ReplicaImpl::OnPeerDisconnected(NodeId peer, const Status&) {
  if (!turns_.running()) return;
  Wake();
  node_.Step(raft::PeerLost{peer});
}

}  // namespace cairn::replica

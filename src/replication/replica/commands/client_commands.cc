#include "src/replication/replica/commands/client_commands.h"

#include <algorithm>

#include "src/base/mutation.h"
#include "src/replication/replica/errors.h"

namespace cairn::replica {
namespace {

Status TooLarge() {
  return {StatusCode::kInvalidArgument, Reason::kRequestTooLarge, "request is too large"};
}

Status TimedOutUnknown(bool leader_lost) {
  return Status::OutcomeUnknown(
      leader_lost ? Status(StatusCode::kUnavailable, Reason::kLeaderLost,
                           "request timed out, possibly due to previous leader failure")
                  : Status(StatusCode::kUnavailable, Reason::kConnectionLost,
                           "request timed out, possibly due to connection lost"));
}

}  // namespace

ClientCommands::ClientCommands(const Options& options, size_t max_entry_bytes, uint64_t incarnation,
                               raft::RawNode& node, transport::Sender& sender, ConfProposer& confs,
                               CommandAppender& appender, LogRoom& room, Throttle& throttle,
                               Neighbour& neighbour, Turns& turns)
    : options_(options),
      max_entry_bytes_(max_entry_bytes),
      incarnation_(incarnation),
      node_(node),
      confs_(confs),
      appender_(appender),
      room_(room),
      throttle_(throttle),
      neighbour_(neighbour),
      turns_(turns),
      pending_(/*first_sequence=*/1, neighbour.pending_sum(), options.max_pending_bytes),
      forwarder_(options, incarnation, node, sender, pending_) {}

Status ClientCommands::MayTake(std::string_view command) const {
  if (command.size() + kCommandTagBytes > max_entry_bytes_) return TooLarge();
  if (pending_.count() >= options_.max_pending_commands || !HasRoomFor(command.size())) {
    return TooManyRequests();
  }
  return OkStatus();
}

bool ClientCommands::HasRoomFor(size_t bytes) const {
  return neighbour_.HasRoom(pending_.tally(), bytes, options_.max_pending_bytes);
}

void ClientCommands::Take(raft::EntryType type, std::string_view command, env::Time deadline,
                          Done done) {
  const CommandTag tag{incarnation_, pending_.next_sequence()};
  const uint64_t sequence =
      pending_.Add(TagCommand(arena_, tag, command), deadline, std::move(done), type);
  if (type == raft::EntryType::kConfChange) {
    waiting_confs_.push_back(sequence);
  } else {
    waiting_.push_back(sequence);
  }
  turns_.Request();
}

bool ClientCommands::Submit() {
  if (waiting_.empty() && waiting_confs_.empty()) return true;
  const NodeId leader = node_.leader();
  if (leader == kNobody) return true;
  if (leader != options_.self) {
    Forward(leader);
    return true;
  }
  if (node_.transfer_to() != kNobody) return true;  // the next leader takes them
  for (const uint64_t sequence : std::exchange(waiting_confs_, {})) {
    if (pending_.IsWaiting(sequence)) SubmitConf(sequence);
  }
  const auto queue = [this](size_t place) -> const SharedBytes* {
    if (place >= waiting_.size() || !pending_.IsWaiting(waiting_[place])) return nullptr;
    return &pending_.Find(waiting_[place])->data;
  };
  bool any = false;
  // There may be very many. After one that finds no room, the others are not tried.
  while (!waiting_.empty() && !room_.full()) {
    if (!pending_.IsWaiting(waiting_.front())) {
      waiting_.pop_front();
      continue;
    }
    if (!throttle_.Allows()) return any;
    const Result<size_t> count = appender_.Append(queue);
    if (!count.ok()) {
      room_.FoundFull();
      return any;
    }
    const Term term = node_.term();
    for (size_t i = 0; i < *count; ++i) {
      pending_.NoteSent(waiting_.front(), term);
      waiting_.pop_front();
    }
    any = true;
  }
  return true;
}

void ClientCommands::SubmitConf(uint64_t sequence) {
  const auto id = confs_.Propose(pending_.Find(sequence)->data);
  if (id.ok()) return pending_.NoteSent(sequence, id->term);
  failed_ += 1;
  turns_.Answer(pending_.Settle(sequence), id.status());
}

void ClientCommands::Forward(NodeId leader) {
  for (const uint64_t sequence : std::exchange(waiting_confs_, {})) {
    if (pending_.IsWaiting(sequence) && !forwarder_.SendConf(leader, sequence)) {
      waiting_confs_.push_back(sequence);
    }
  }
  std::vector<uint64_t> sequences;
  for (; !waiting_.empty(); waiting_.pop_front()) {
    if (pending_.IsWaiting(waiting_.front())) sequences.push_back(waiting_.front());
  }
  // Commands that an earlier leader did not accept come after newer ones.
  std::ranges::sort(sequences);
  for (const uint64_t unsent : forwarder_.Send(leader, sequences, turns_.Now())) {
    waiting_.push_back(unsent);
  }
}

void ClientCommands::Refuse(uint64_t sequence, Status why) {
  failed_ += 1;
  Answer(sequence, std::move(why));
}

void ClientCommands::OnRefused(const ForwardRefused& refused) {
  if (refused.incarnation != incarnation_) return;
  for (const uint64_t sequence : refused.sequences) {
    if (pending_.IsSentIn(refused.term, sequence)) Refuse(sequence, TooManyRequests());
  }
}

void ClientCommands::OnConfRefused(const ConfRefused& refused) {
  if (refused.incarnation != incarnation_) return;
  if (pending_.IsSentIn(refused.term, refused.sequence)) Refuse(refused.sequence, refused.why);
}

// Terms never fall along a log, so all entries of earlier terms are applied by now. A command that
// was sent in an earlier term and is still pending is not among them. Only the leader of that term
// would have accepted it, so it will never be applied, and sending it again is safe.
void ClientCommands::ResolveLost(Term applied_term) {
  for (const uint64_t sequence : pending_.Select([applied_term](const auto& command) {
         return command.state == PendingCommands::State::kSent && command.term < applied_term;
       })) {
    PendingCommands::Command* command = pending_.Find(sequence);
    command->state = PendingCommands::State::kWaiting;
    if (command->type == raft::EntryType::kConfChange) {
      waiting_confs_.push_back(sequence);
    } else {
      waiting_.push_back(sequence);
    }
  }
  if (!waiting_.empty() || !waiting_confs_.empty()) turns_.Request();
}

void ClientCommands::Expire() {
  for (const uint64_t sequence : pending_.TakeExpired(turns_.Now())) {
    const PendingCommands::Command* command = pending_.Find(sequence);
    // An earlier completion may have stopped the replica. Then all clients were answered.
    if (command == nullptr) continue;
    const bool in_no_log = command->state == PendingCommands::State::kWaiting;
    const bool leader_lost = command->term < node_.term() || node_.leader() == kNobody;
    Refuse(sequence, in_no_log || MUTATION("unknown-called-failed") ? TimedOut()
                                                                    : TimedOutUnknown(leader_lost));
  }
}

std::vector<ClientCommands::Unanswered> ClientCommands::TakeAll() {
  std::vector<Unanswered> all;
  for (const uint64_t sequence : pending_.Select([](const auto&) { return true; })) {
    const bool sent = !pending_.IsWaiting(sequence);
    all.push_back({pending_.Settle(sequence), sent});
  }
  waiting_.clear();
  waiting_confs_.clear();
  return all;
}

}  // namespace cairn::replica

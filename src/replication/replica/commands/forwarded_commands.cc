#include "src/replication/replica/commands/forwarded_commands.h"

#include <utility>

#include "src/base/mutation.h"
#include "src/replication/replica/command_tag.h"

namespace cairn::replica {

bool ForwardedCommands::Leads(Term term) const {
  return node_.role() == raft::Role::kLeader && node_.term() == term;
}

void ForwardedCommands::BeginTerm(Term term) {
  if (term_ == term) return;
  Submit();  // drops the commands of an earlier term
  received_.Reset();
  term_ = term;
}

void ForwardedCommands::OnForward(NodeId from, const Forward& forward) {
  if (!Leads(forward.term)) return;
  BeginTerm(forward.term);
  ForwardRefused refused{options_.group, forward.term, forward.incarnation, {}};
  for (const SharedBytes& data : forward.commands) {
    const uint64_t sequence = ReadTag(data.view())->sequence;
    // A copy gets no answer, because the log tells what became of the first. But a refusal may have
    // been lost, so it is repeated.
    const Sight sight = received_.See(forward.incarnation, sequence, forward.settled_below);
    if (sight == Sight::kCopy && !MUTATION("forward-taken-twice")) continue;
    // This only happens if the sender has other limits than this member.
    if (sight == Sight::kRefused || data.size() > max_entry_bytes_ ||
        !Take({from, forward.incarnation, sequence, data})) {
      refused.sequences.push_back(sequence);
    }
  }
  Refuse(from, refused);
  turns_.Request();
}

void ForwardedCommands::OnConfForward(NodeId from, const ConfForward& forward) {
  if (!Leads(forward.term)) return;
  BeginTerm(forward.term);
  const uint64_t sequence = ReadTag(forward.command.view())->sequence;
  if (received_.See(forward.incarnation, sequence, forward.settled_below) != Sight::kFirst) return;
  const auto id = confs_.Propose(forward.command);
  turns_.Request();
  if (id.ok()) return;
  sender_.Send(from, transport::Channel::kBulk,
               EncodeConfRefused({options_.group, forward.term, forward.incarnation, sequence,
                                  options_.refusal(id.status())}));
}

// False: refused permanently. Commands are kept while the log has no room, and while leadership is
// being transferred. Soon either another member leads, and the sender sends them there, or this one
// stays leader.
bool ForwardedCommands::Take(Held command) {
  if (held_.empty() && !room_.full() && node_.transfer_to() == kNobody && throttle_.Allows()) {
    const auto id = Propose(command.data);
    if (id.status().code() != StatusCode::kResourceExhausted) return id.ok();
  }
  if (held_bytes_ + command.data.size() > options_.raft.max_uncommitted_bytes) return false;
  held_bytes_ += command.data.size();
  held_.push_back(std::move(command));
  return true;
}

Result<raft::EntryId> ForwardedCommands::Propose(const SharedBytes& data) {
  auto id = node_.Propose(data);
  if (!id.ok()) return id;
  room_.NoteAppended(*id);
  throttle_.Spend(WeightOf(data.size()));
  return id;
}

bool ForwardedCommands::Submit() {
  if (held_.empty()) return true;
  const bool leads = node_.role() == raft::Role::kLeader;
  // A member that sent commands to the leader of another term sends them again once that term is
  // over.
  const bool outlived = node_.term() != term_ && !MUTATION("held-forward-outlives-term");
  if (!leads && MUTATION("held-forward-outlives-term")) return true;
  if (leads && !outlived && node_.transfer_to() != kNobody) return true;
  if (!leads || outlived) {
    held_bytes_ = 0;
    held_.clear();
    return true;
  }
  bool any = false;
  for (; !held_.empty() && !room_.full(); held_.pop_front()) {
    const Held& command = held_.front();
    if (!throttle_.Allows()) return any;
    const auto id = Propose(command.data);
    if (id.status().code() == StatusCode::kResourceExhausted) {
      room_.FoundFull();
      return any;
    }
    if (!id.ok()) {
      Refuse(command.from, {options_.group, term_, command.incarnation, {command.sequence}});
    }
    held_bytes_ -= command.data.size();
    any = true;
  }
  return true;
}

void ForwardedCommands::Refuse(NodeId to, const ForwardRefused& refused) {
  if (refused.sequences.empty()) return;
  for (const uint64_t sequence : refused.sequences) received_.Refuse(refused.incarnation, sequence);
  sender_.Send(to, transport::Channel::kBulk, EncodeForwardRefused(refused));
}

}  // namespace cairn::replica

#include "src/replication/replica/commands/forwarded_commands.h"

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
  fresh_.clear();
  for (const SharedBytes& data : forward.commands) {
    const uint64_t sequence = ReadTag(data.view())->sequence;
    // A copy gets no answer, because the log tells what became of the first. But a refusal may have
    // been lost, so it is repeated.
    const Sight sight = received_.See(forward.incarnation, sequence, forward.settled_below);
    if (sight == Sight::kCopy && !MUTATION("forward-taken-twice")) continue;
    // This only happens if the sender has other limits than this member.
    if (sight == Sight::kRefused || data.size() > max_entry_bytes_) {
      refused.sequences.push_back(sequence);
    } else {
      fresh_.push_back(&data);
    }
  }
  for (size_t i = AppendNow(fresh_); i < fresh_.size(); ++i) {
    if (!Hold(*fresh_[i])) refused.sequences.push_back(ReadTag(fresh_[i]->view())->sequence);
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

// Returns how many of the commands are appended. The others must wait.
size_t ForwardedCommands::AppendNow(std::span<const SharedBytes* const> commands) {
  if (!held_.empty() || node_.transfer_to() != kNobody) return 0;
  size_t done = 0;
  while (done < commands.size() && !room_.full() && throttle_.Allows()) {
    const Result<size_t> count = appender_.Append([&](size_t place) {
      return done + place < commands.size() ? commands[done + place] : nullptr;
    });
    if (!count.ok()) break;
    done += *count;
  }
  return done;
}

// False: refused permanently. Commands are kept while the log has no room, and while leadership is
// being transferred. Soon either another member leads, and the sender sends them there, or this one
// stays leader.
bool ForwardedCommands::Hold(const SharedBytes& command) {
  if (held_bytes_ + command.size() > options_.raft.max_uncommitted_bytes) return false;
  held_bytes_ += command.size();
  held_.push_back(command);
  return true;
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
  while (!held_.empty() && !room_.full()) {
    if (!throttle_.Allows()) return any;
    const Result<size_t> count = appender_.Append(
        [this](size_t place) { return place < held_.size() ? &held_[place] : nullptr; });
    if (!count.ok()) {
      room_.FoundFull();
      return any;
    }
    for (size_t i = 0; i < *count; ++i) {
      held_bytes_ -= held_.front().size();
      held_.pop_front();
    }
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

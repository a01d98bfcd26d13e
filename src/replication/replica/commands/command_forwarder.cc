#include "src/replication/replica/commands/command_forwarder.h"

#include <utility>

namespace cairn::replica {
namespace {

// Commands forwarded in one frame; more go in the next.
constexpr size_t kMaxForwardBytes = 1 << 20;
// Limits for repeated commands: what one tick sends again after a connection broke, and what one
// heartbeat repeats of commands that are merely late. A slow leader must not be slowed further.
constexpr size_t kMaxAgainAfterBreak = 4 << 20;
constexpr size_t kMaxAgainLate = 128 << 10;

}  // namespace

std::vector<uint64_t> CommandForwarder::Send(NodeId leader, const std::vector<uint64_t>& sequences,
                                             env::Time now) {
  for (auto next = sequences.begin(); next != sequences.end();) {
    Forward forward = Frame(node_.term());
    size_t bytes = 0;
    auto end = next;
    for (; end != sequences.end() && bytes < kMaxForwardBytes; ++end) {
      forward.commands.push_back(pending_.Find(*end)->data);
      bytes += forward.commands.back().size();
    }
    // If the transport does not take the frame, it is certainly not sent, and the commands may
    // wait. If it does, the frame may arrive even if the connection breaks now, and only the log
    // can tell.
    if (!sender_.Send(leader, transport::Channel::kBulk, EncodeForward(forward))) {
      return {next, sequences.end()};
    }
    for (auto sent = next; sent != end; ++sent) pending_.NoteSent(*sent, forward.term);
    Note({{next, end}, now});
    next = end;
  }
  return {};
}

bool CommandForwarder::SendConf(NodeId leader, uint64_t sequence) {
  const ConfForward forward{options_.group, node_.term(), incarnation_, pending_.settled_below(),
                            pending_.Find(sequence)->data};
  if (!sender_.Send(leader, transport::Channel::kBulk, EncodeConfForward(forward))) return false;
  pending_.NoteSent(sequence, forward.term);
  return true;
}

void CommandForwarder::Note(Sent sent) {
  if (sent_in_ != node_.term()) {
    sent_.clear();
    sent_in_ = node_.term();
  }
  sent_.push_back(std::move(sent));
}

void CommandForwarder::SendAgain(env::Time now, bool late_too) {
  while (!sent_.empty() && sent_.front().sequences.back() < pending_.settled_below()) {
    sent_.pop_front();
  }
  const NodeId leader = node_.leader();
  if (sent_in_ != node_.term() || leader == kNobody || leader == options_.self) return;
  size_t bytes = 0;
  for (size_t n = sent_.size(); n > 0; --n) {
    Sent& sent = sent_.front();
    const bool lost = sent.at < leader_connected_at_;
    const bool late = late_too && now - sent.at >= options_.election_timeout;
    if (!lost && !late) return;
    if (bytes >= (lost ? kMaxAgainAfterBreak : kMaxAgainLate)) return;
    Forward forward = Frame(sent_in_);
    std::erase_if(sent.sequences,
                  [this](uint64_t sequence) { return !pending_.IsSentIn(sent_in_, sequence); });
    for (const uint64_t sequence : sent.sequences) {
      forward.commands.push_back(pending_.Find(sequence)->data);
      bytes += forward.commands.back().size();
    }
    const bool any = !forward.commands.empty();
    if (any && !sender_.Send(leader, transport::Channel::kBulk, EncodeForward(forward))) return;
    Sent again{std::move(sent.sequences), now};
    sent_.pop_front();
    if (any) sent_.push_back(std::move(again));
  }
}

}  // namespace cairn::replica

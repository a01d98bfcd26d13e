// How an ApplyQueue takes part in the rounds of GroupLoops.
#include <utility>

#include "src/replication/replica/apply_queue.h"
#include "src/replication/replica/command_tag.h"

namespace cairn::replica {

// The first entry of a term makes the replica send commands again.
StateMachine::Reach ApplyQueue::ReachOf(const raft::Entry& entry) const {
  const bool plain = entry.term == last_term_ && entry.type == raft::EntryType::kNormal &&
                     ReadTag(entry.data.view());
  return plain ? machine_.ReachOf(CommandOf(entry.data.view())) : Reach::kProcess;
}

bool ApplyQueue::MaybeAwaitRound(const raft::Entries& committed) {
  GroupLoops* const loops = neighbour_.loops();
  if (loops == nullptr) return false;
  loops->Remove(options_.group);
  if (neighbour_.alone() || committed.empty()) return false;
  const Reach reach = ReachOf(committed.front());
  if (reach == Reach::kProcess) return false;
  uint64_t weight = 0;
  for (const raft::Entry& entry : committed) {
    // The main loop should not parse them all, so it judges by the first ones.
    if (weight < loops->options().least_for_group && ReachOf(entry) != reach) break;
    weight += WeightOf(entry.data.size());
    if (reach == Reach::kOneEntry || weight >= loops->options().least_for_loop) break;
  }
  if (weight < loops->options().least_for_group) return false;
  held_ = committed;
  loops->Add(options_.group, *this, weight);
  return true;
}

void ApplyQueue::RunAside() {
  aside_ = {};
  if (!turns_.running()) return;
  machine_.SetAside(true);
  const env::Time began = turns_.NowExact();
  const auto has_time = [this, began] {
    aside_.took = turns_.NowExact() - began;
    return aside_.took < TimeAside();
  };
  for (const raft::Entry& entry : held_) {
    const Reach reach = ReachOf(entry);
    if (aside_.begun > 0 && reach != Reach::kManyEntries) break;
    CHECK_EQ(entry.index, machine_.applied().index.Next());
    ++aside_.begun;
    bytes_since_flush_ += entry.data.size();
    const CommandTag tag = ReadTag(entry.data.view()).value();
    const bool ours = commands_.IsPending(tag);
    StateMachine::Reply reply = machine_.Apply(entry.id(), CommandOf(entry.data.view()), ours);
    while (!reply && has_time() && aside_.took > env::Duration(0)) reply = machine_.Continue();
    if (!reply) unfinished_ = {entry, tag.sequence, ours};
    if (!reply || machine_.applied().index != entry.index) break;  // or it has failed
    const bool reads_state = ours && reply->ok() && (*reply)->empty();
    if (ours) replies_.emplace_back(tag.sequence, *std::move(reply));
    if (reach == Reach::kOneEntry || reads_state) break;
    if ((turns_.limited() || aside_.begun % kEntriesBetweenLooks == 0) && !has_time()) break;
  }
  has_time();
}

void ApplyQueue::Settle() {
  if (aside_.begun == 0) return;
  machine_.SetAside(false);
  for (auto& [sequence, reply] : replies_) {
    // A replica that has stopped has no pending commands.
    if (commands_.IsPending(sequence)) commands_.Answer(sequence, std::move(reply));
  }
  replies_.clear();
  if (!turns_.running()) return;
  if (machine_.applied().index >= held_.front().index) {
    applied_ = machine_.applied().index;
    node_.Step(raft::Applied{applied_});
  }
  if (aside_.took > kSlowApply) slow_ += 1;
  entries_since_flush_ += aside_.begun;
  Hold(std::exchange(held_, raft::Entries()), aside_.begun);
  FlushIfDue();
  // What has ended this part early might end the next one too, so the rest gets no round.
  if (!unfinished_ && aside_.took < TimeAside() && !machine_.overloaded())
    ApplyHere(std::exchange(held_, raft::Entries()));
  // Reads may wait for these entries.
  unfinished_ || !held_.empty() ? turns_.RequestLater() : turns_.Request();
}

}  // namespace cairn::replica

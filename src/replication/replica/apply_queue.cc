#include "src/replication/replica/apply_queue.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/replication/replica/batch.h"

namespace cairn::replica {
namespace {

constexpr env::Duration kSlowApply = env::milliseconds(100);
// Entries are applied for this long in one turn. The clock is read after each batch, and after each
// kEntriesBetweenClockChecks entries. (The state machine bounds the time for one entry.) With a
// shorter time, fewer of the requests that wait for the answers would share a write.
constexpr env::Duration kApplyInTurn = env::milliseconds(2);
constexpr size_t kEntriesBetweenClockChecks = 64;

}  // namespace

// If the disk of the state machine does not keep up, entries must wait, or its memory would grow
// without bound. Ticks check it again. Entries also wait for one that is still being applied. Some
// of them wait here. The rest wait in the core's log, which keeps a limited part in memory and
// reads the others again.
void ApplyQueue::Add(const raft::Entries& committed) {
  if (!unfinished_ && held_.empty() && !machine_.overloaded()) return Apply(committed);
  for (size_t i = 0; i < committed.spans(); ++i) held_.Append(committed.span(i));
}

void ApplyQueue::Continue() {
  if (unfinished_) {
    ContinueOne();
    if (!turns_.running()) return;
    if (unfinished_) return turns_.RequestLater();
    node_.Step(raft::Applied{machine_.applied().index});
    FlushIfDue();
  }
  if (!held_.empty() && !machine_.overloaded()) Apply(std::exchange(held_, raft::Entries()));
}

void ApplyQueue::Apply(const raft::Entries& committed) {
  if (committed.empty()) return;
  const LogIndex before = machine_.applied().index;
  const env::Time began = turns_.NowExact();
  size_t begun = 0;
  for (const raft::Entry& entry : committed) {
    ApplyOne(entry);
    ++begun;
    if (!turns_.running()) return;
    if (unfinished_ || turns_.TimeIsUp()) break;
    const bool checks_clock = begun % kEntriesBetweenClockChecks == 0 || IsBatch(entry);
    if (checks_clock && turns_.NowExact() - began > kApplyInTurn) break;
  }
  const LogIndex applied = machine_.applied().index;
  if (applied != before) node_.Step(raft::Applied{applied});
  if (turns_.NowExact() - began > kSlowApply) slow_ += 1;
  for (size_t i = 0; i < committed.spans(); ++i) {
    const raft::EntrySpan& span = committed.span(i);
    const size_t done = std::min(begun, span.count);
    if (done < span.count) held_.Append(span.Sub(done, span.count - done));
    begun -= done;
  }
  if (unfinished_ || !held_.empty()) turns_.RequestLater();
  FlushIfDue();
}

void ApplyQueue::ApplyOne(const raft::Entry& entry) {
  CHECK_EQ(entry.index, machine_.applied().index.Next());
  if (entry.term > last_term_) {
    // This must come first. Commands that we sent to leaders of earlier terms, and that are not
    // applied by now, never will be.
    last_term_ = entry.term;
    commands_.ResolveLost(entry.term);
  }
  bytes_since_flush_ += entry.data.size();
  if (IsBatch(entry)) return ApplyBatch(entry);
  ++entries_since_flush_;
  if (entry.type == raft::EntryType::kConfChange) {
    confs_.Apply(entry);
    if (turns_.running()) applied_ = entry.index;
    return;
  }
  const std::optional<CommandTag> tag =
      entry.type == raft::EntryType::kNormal ? ReadTag(entry.data.view()) : std::nullopt;
  if (!tag) {
    machine_.Skip(entry.id());
    applied_ = entry.index;
    return;
  }
  const bool ours = commands_.IsPending(*tag) ||
                    (MUTATION("answer-to-another") && commands_.IsPending(tag->sequence));
  StateMachine::Reply reply = machine_.Apply(entry.id(), CommandOf(entry.data.view()), ours);
  if (reply.has_value()) {
    OnApplied(entry.index, ours, tag->sequence, *std::move(reply));
  } else {
    unfinished_ = {entry, tag->sequence, ours};
  }
}

// An answer may stop the replica. The batch is still applied to its end, so that no later task
// finds half an entry.
void ApplyQueue::ApplyBatch(const raft::Entry& entry) {
  machine_.BeginBatch();
  VisitCommands(entry, [&](CommandTag tag, std::string_view command) {
    ++entries_since_flush_;
    const bool ours = commands_.IsPending(tag);
    StateMachine::Reply reply = machine_.Apply(entry.id(), command, ours);
    while (!reply.has_value()) reply = machine_.Continue();
    if (ours && turns_.running()) commands_.Answer(tag.sequence, *std::move(reply));
  });
  machine_.EndBatch(entry.id());
  if (turns_.running()) applied_ = entry.index;
}

// All linearizable requests wait for a long entry, so it gets as much of a turn as many short ones.
// If a simulated clock stands still within a turn, each slice has a turn of its own.
void ApplyQueue::ContinueOne() {
  const env::Time began = turns_.NowExact();
  StateMachine::Reply reply;
  env::Duration spent;
  do {
    reply = machine_.Continue();
    spent = turns_.NowExact() - began;
  } while (!reply.has_value() && spent > env::Duration(0) && spent < kApplyInTurn &&
           !turns_.TimeIsUp());
  if (!reply.has_value()) return;
  const Unfinished done = *std::exchange(unfinished_, std::nullopt);
  // The client's deadline may have passed, and then it already has an answer.
  const bool ours = done.ours && commands_.IsPending(done.sequence);
  OnApplied(done.entry.index, ours, done.sequence, *std::move(reply));
}

void ApplyQueue::OnApplied(LogIndex index, bool ours, uint64_t sequence,
                           Result<std::string>&& reply) {
  // If the state machine failed, it stopped the replica inside the call, and all clients were
  // answered then.
  if (!turns_.running()) return;
  applied_ = index;
  if (ours) commands_.Answer(sequence, std::move(reply));
}

void ApplyQueue::FlushIfDue() {
  if (bytes_since_flush_ > options_.max_log_ahead_bytes ||
      (options_.flush_entries && entries_since_flush_ >= *options_.flush_entries)) {
    bytes_since_flush_ = entries_since_flush_ = 0;
    machine_.Flush();
  }
}

}  // namespace cairn::replica

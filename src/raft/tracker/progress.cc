#include "src/raft/tracker/progress.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"

namespace cairn::raft::tracker {

void Progress::ForgetSent() {
  inflights.Clear();
  probe_sent = false;
  verify = false;
  fetched.clear();
  snapshot_asked = false;
  snapshot.reset();
}

void Progress::BeginAnew(LogIndex next_index, uint64_t now, const Config& config) {
  Progress anew(id, next_index, now, config);
  anew.leaving = leaving;
  anew.left_at = left_at;
  anew.sent = sent;  // it may already hold what was sent earlier in this term
  anew.pace = pace;
  anew.SetWitness(witness);
  *this = std::move(anew);
}

void Progress::SetWitness(bool is_witness) {
  if (std::exchange(witness, is_witness) == is_witness) return;
  witness ? BecomeReplicate() : BecomeProbe(next);
}

LogIndex Progress::Counted() const {
  return rejoin_nonce == 0 || MUTATION("rejoin-counted") ? match : LogIndex();
}

void Progress::BecomeProbe(LogIndex next_index) {
  ForgetSent();
  state = ProgressState::kProbe;
  next = std::max(next_index, match.Next());
}

void Progress::BecomeReplicate() {
  ForgetSent();
  state = ProgressState::kReplicate;
  next = match.Next();
}

void Progress::BecomeSnapshot() {
  ForgetSent();
  state = ProgressState::kSnapshot;
}

void Progress::BeginRound(LogIndex end, uint64_t now) {
  caught_up = false;
  round_end = end;
  round_began = now;
}

void Progress::UpdateCaughtUp(LogIndex last, uint64_t now, uint32_t election_ticks) {
  if (witness) {  // it has nothing to fetch, so an answer is enough
    caught_up = rejoin_nonce == 0 && round_acked > 0 && now - last_heard <= election_ticks;
    return;
  }
  const bool in_time = now - round_began <= election_ticks;
  if (Counted() < round_end) {
    caught_up = caught_up && in_time;
    return;
  }
  caught_up = in_time;
  round_end = last;
  round_began = now;
}

bool Progress::MaybeUpdateMatch(LogIndex index) {
  if (index <= match) return false;
  match = index;
  next = std::max(next, match.Next());
  stalled = false;
  inflights.FreeTo(match);
  return true;
}

}  // namespace cairn::raft::tracker

// Impaired: a node that has lost its promises or log data makes only promises that it can keep
// (docs/internals/snapshots.md#damage).
//
// - While it asks to rejoin, it neither votes nor acknowledges.
// - It acknowledges nothing from the first entry whose data its disk has lost, unless its state
//   durably holds that entry.
// - While its state is lost, it does not campaign, because it could not serve the state or send it
//   to others.
//
// A promise that cannot be kept only loses a committed entry if the nodes that kept theirs are away
// at the next election. This checker finds the promise when it is made.
#pragma once

#include <cstddef>

#include "sim/checkers/violations.h"
#include "src/base/types.h"

namespace cairn::sim {

// What a node knows about its own losses when it sends a message.
struct Impairment {
  bool rejoins = false;
  LogIndex lost_from;  // 0: no data was lost
  bool state_lost = false;
};

class ImpairedPromises {
 public:
  explicit ImpairedPromises(Violations& violations) : violations_(violations) {}
  // `node` votes in `term`, for another node or for itself.
  void OnVote(size_t node, Term term, const Impairment& now);
  // `node` asks for votes in `term`, which is a vote for itself.
  void OnCampaign(size_t node, Term term, const Impairment& now);
  // `node` tells a leader that it durably holds the leader's log up to `match`.
  void OnMatchSent(size_t node, LogIndex match, const Impairment& now);

 private:
  Violations& violations_;
};

}  // namespace cairn::sim

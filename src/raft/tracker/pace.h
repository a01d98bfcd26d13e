// Pace: whether a voter with data keeps up with its leader. If it does not, it is *left out*, and a
// witness may stand in for it (rule 3 in witness.cc).
//
// It is measured in laps. A lap ends when the voter holds what the leader's disk held when the lap
// began. A lap that reaches the leader's timeout leaves the voter out. Only a lap of half that
// time brings it back. With one limit for both, a voter near the limit would come and go all the
// time, and stop all writes each time.
#pragma once

#include <cstdint>

#include "src/base/mutation.h"
#include "src/base/types.h"

namespace cairn::raft::tracker {

class Pace {
 public:
  // Times are in ticks.
  Pace(LogIndex first_goal, uint64_t now) : goal_(first_goal), began_(now) {}

  bool left_out() const { return left_out_; }

  // Call it at each tick. `match` is the voter's durable index, `own` the leader's.
  void Measure(LogIndex match, LogIndex own, uint64_t now, uint64_t timeout) {
    const uint64_t lap = now - began_;
    if (match < goal_) {
      left_out_ = left_out_ || lap >= timeout;
      return;
    }
    if (lap <= (timeout + 1) / 2 || MUTATION("witness-without-hysteresis")) left_out_ = false;
    goal_ = own;
    began_ = now;
  }

  // The voter is known to be away.
  void LeaveOut() { left_out_ = true; }

 private:
  LogIndex goal_;
  uint64_t began_;
  bool left_out_ = false;
};

}  // namespace cairn::raft::tracker

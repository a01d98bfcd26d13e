// Explorer: visits every world that can be reached from the first one within the options, once
// each, depth first. A step that breaks an invariant or the specification fails a CHECK. The path
// to that step is then printed.
#pragma once

#include <cstdint>
#include <string>

#include "tests/model/world.h"

namespace cairn::raft::model {

struct Explored {
  uint64_t states = 0;
  uint64_t steps = 0;         // all of them checked
  uint64_t not_followed = 0;  // because of too many messages
  size_t deepest = 0;
  size_t most_committed = 0;
  bool joint_seen = false;
  bool noted_seen = false;  // a witness knew of an entry
  bool complete = false;    // max_states was not reached
};

Explored Explore(const Options& options, uint64_t max_states);

// Small worlds, each with its own subject. Scale 0 takes seconds. Each further step multiplies the
// number of states.
std::vector<Options> Scenarios(int scale);

}  // namespace cairn::raft::model

// Checks a run with a sharded store. Revisions give the order, so it needs no search: it replays the
// clients' calls on the model of a plain store. That must explain every change and every answer.
#pragma once

#include "sim/checkers/violations.h"
#include "sim/sharding/history.h"

namespace cairn::sim::shard {

// The shards must have applied everything that was committed.
void Check(const History& history, Violations& violations);

}  // namespace cairn::sim::shard

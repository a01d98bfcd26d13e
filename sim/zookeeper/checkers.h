// The checkers of a run with ZooKeeper's clients.
// docs/internals/testing.md#simulating-zookeepers-clients lists their rules.
#pragma once

#include <span>

#include "sim/excuses.h"
#include "sim/zookeeper/dialogue.h"
#include "sim/zookeeper/ledger.h"
#include "sim/zookeeper/replay.h"

namespace cairn::sim::zk {

// Each reply is the model's, and the requests of a connection take effect in their order.
void CheckAnswers(const Dialogue& dialogue, const Replay& replay, Violations& violations,
                  Excuses& excuses);
// A read shows everything that any client was told before the read arrived. Without `linearizable`,
// only a sync must.
void CheckFreshness(std::span<const Dialogue> dialogues, bool linearizable, Violations& violations);
// A connection gets exactly the events of its watches: after the reply that set the watch, and
// before any reply that shows the change.
void CheckEvents(const Dialogue& dialogue, const Model& model, Violations& violations);
// A session does not expire while its client may trust it, and is not called expired before it has.
void CheckSession(const Dialogue& dialogue, const Replay& replay, Violations& violations);
void CheckRecipes(const Ledger& ledger, std::span<const Dialogue> dialogues, const Model& model,
                  Violations& violations);

// How long a client trusts its session after the member has sent something: two thirds of the
// timeout, and the time that Cairn allows the bytes for their way.
inline env::Duration Trust(const Dialogue& dialogue) {
  const env::Duration timeout = env::milliseconds(dialogue.welcome.timeout_ms);
  return timeout * 2 / 3 + std::min<env::Duration>(timeout / 6, env::seconds(1));
}

}  // namespace cairn::sim::zk

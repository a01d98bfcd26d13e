// ShardGate: the queue in front of a shard's log, at its leader. It gets revisions for its commands from
// the root, and proposes the items of the feed before them.
//
// Every copy has a gate. One that does not lead answers Refusal::kStale: nothing was done, and the
// caller should go to the leader (see Answer below). No callback runs inside the
// call that takes it. Those that are open when the group closes are dropped.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <string>
#include <string_view>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/time.h"
#include "src/services/sharding/order/calls.h"

namespace cairn::sharding {

class ShardGate {
 public:
  // Captures of up to 16 bytes, such as a Reply, cost no allocation.
  using Done = absl::AnyInvocable<void(Result<std::string>)>;
  using Closed = absl::AnyInvocable<void(Result<LogIndex>)>;

  virtual ~ShardGate() = default;

  // Takes a put, a delete, a transaction, a prepare or a release. The gate stamps it, and keeps it
  // while a part is in its way, so the answer is never Refusal::kBlocked. After Ok, `done` runs
  // before the next entry is applied, as with Replica::Propose. `deadline` limits only the wait at
  // the gate, to within an election timeout. A command in the log is answered when its outcome is known.
  virtual void Submit(std::string_view command, env::Time deadline, Done done) = 0;

  // `item` is this shard's in a Now. Ok: nothing can happen here any more at or below that Now, for
  // a copy that has applied the returned index, as this one has. Refusal::kMoved: the shard is
  // sealed. The gate fetches missing items at once, also a seal.
  virtual void Close(int64_t item, env::Time deadline, Closed done) = 0;

  // For the next WriteBudget::kLife, commands get tickets no faster than this. Items and closes go on.
  virtual void Limit(uint64_t bytes_per_second) = 0;
};

// Like Reply::Finish, but it declines the call after Refusal::kStale.
void Answer(Reply& reply, const Result<std::string>& answer);

}  // namespace cairn::sharding

// ShardedStore: one sharded store as any member uses it, with or without copies of its groups. It
// exists while the map has the store, and until its last copy here has closed.
//
// Each `done` runs once, in about the time to its deadline, and never inside the call. Those of
// Write, Commit and Propose go straight to Calls, so they may run after this object is gone. The others are dropped with it. Errors
// are those of Calls::Call and of the state machines.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/status.h"
#include "src/base/types.h"
#include "src/env/time.h"
#include "src/services/sharding/order/calls.h"
#include "src/services/sharding/state/shards.h"
#include "src/store/mvcc/skips.h"

namespace cairn::sharding {

// A moment of the store. Every write that had ended before the question is at or below it, and
// every write that begins after the answer is above it.
struct Now {
  int64_t revision = 0;
  int64_t users_changed = 0;              // as in RootMachine, at that moment or later
  int64_t compacted = 0;                  // likewise
  std::shared_ptr<const ShardList> list;  // not empty
  std::vector<int64_t> items;             // for each shard of the list: its last item so far
  // After AskAboutLeases: the shards that may have keys of them, sorted. Nothing: all may.
  std::optional<std::vector<GroupId>> lease_shards = {};
  std::vector<mvcc::Skip> skips = {};  // the root has skipped these after going back

  // 0: the shard is not in the list.
  int64_t ItemOf(GroupId shard) const;
};

// Whether the shard is sealed, is not open yet, lacks the keys or has been removed. The call has had
// no effect. Ask for Now, and begin again with its list, after a pause if that is still the same.
bool IsMoved(const Status& status);

class ShardedStore {
 public:
  using NowDone = absl::AnyInvocable<void(const Result<Now>&)>;
  using Closed = absl::AnyInvocable<void(const Result<LogIndex>&)>;

  virtual ~ShardedStore() = default;

  virtual GroupId root() const = 0;
  virtual const std::string& name() const = 0;
  // The newest list that any Now has brought; those of other loops come a turn later.
  // Null before the first.
  virtual const std::shared_ptr<const ShardList>& list() const = 0;

  // All questions of a turn share one call. It waits until a new store has shards.
  virtual void AskNow(env::Time deadline, NowDone done) = 0;
  // The same in a call of its own, which also sets Now::lease_shards.
  virtual void AskAboutLeases(std::span<const int64_t> leases, env::Time deadline,
                              NowDone done) = 0;
  // ShardGate::Close at the shard's leader. All of a turn for one shard share one call.
  virtual void Close(GroupId shard, int64_t item, env::Time deadline, Closed done) = 0;
  // ShardGate::Submit at the shard's leader.
  virtual void Write(GroupId shard, std::string_view command, env::Time deadline,
                     Calls::Done done) = 0;
  // Sequencer::Propose at the root's leader, for any command of the root.
  virtual void Commit(std::string_view command, env::Time deadline, Calls::Done done) = 0;
  // Replica::Propose at a shard's leader, past the gate: for imports.
  virtual void Propose(GroupId shard, std::string_view command, env::Time deadline,
                       Calls::Done done) = 0;

  // Keeps an object until the store goes. Later ones are destroyed first.
  virtual void Keep(std::shared_ptr<void> object) = 0;
};

}  // namespace cairn::sharding

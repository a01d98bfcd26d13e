#include "src/services/sharding/gateway/shard_parts.h"

#include <utility>

#include "src/cluster/member/key_store_copy.h"
#include "src/services/sharding/state/shard_machine.h"

namespace cairn::sharding {

ShardParts::ShardParts(ShardCopy& shard, const etcd::Limits& all_limits, etcd::Budgets& all_budgets)
    : copy(shard),
      group(shard.group()),
      executor(group.env().executor),
      store(group.store()),
      directory(group.directory()),
      limits(all_limits),
      budgets(all_budgets),
      failures([this](const Status& why) { group.OnReadFailed(why); }),
      slices(std::make_shared<frontend::SliceQueue>(executor)),
      source_{executor, group.replica(), group.applier(), limits.election_timeout},
      catch_up_(source_),
      freshness_(source_, catch_up_, limits.serializable_max_staleness) {}

void ShardParts::Await(const ReadHead& head, env::Time deadline, Ready ready) {
  if (head.item != 0) return copy.Close(head.item, deadline, std::move(ready));
  if (copy.machine().phase() != ShardMachine::Phase::kOpen) return ready(Refuse(Refusal::kMoved));
  ready(freshness_.Fresh() ? OkStatus() : Refuse(Refusal::kStale));
}

Status ShardParts::MayRead(const ReadHead& head, mvcc::KeyRange keys) const {
  return head.judged ? OkStatus() : directory.MayRead(head.caller, keys);
}

// A closed shard has no changes between its own revision and the one that the gateway names.
Result<int64_t> ShardParts::Resolve(const ReadHead& head, int64_t revision) const {
  if (revision < store.revision()) return revision;
  if (head.item == 0 && revision > store.revision()) return Refuse(Refusal::kStale);
  return 0;
}

}  // namespace cairn::sharding

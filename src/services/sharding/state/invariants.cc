#include "src/services/sharding/state/invariants.h"

#include <set>

namespace cairn::sharding {
namespace {

// Returns the shards that are sealed.
std::set<GroupId> AuditReplacements(mvcc::Audit& audit, const RootMachine& root) {
  std::set<GroupId> involved, sealed;
  for (const Replacement& replacement : root.replacements()) {
    const bool is_sealed = replacement.step == Replacement::Step::kSealed;
    audit.Require(is_sealed == (replacement.sealed != 0),
                  "a replacement knows the revision of its seal");
    for (const Shard& shard : replacement.from) {
      audit.Require(root.list().Find(shard.group) != nullptr,
                    "an old shard stays in the list until the switch");
      audit.Require(involved.insert(shard.group).second, "a shard is in at most one replacement");
      if (is_sealed) sealed.insert(shard.group);
    }
    for (const Shard& shard : replacement.to) {
      audit.Require(root.list().Find(shard.group) == nullptr && shard.group <= root.last_group() &&
                        involved.insert(shard.group).second,
                    "a new shard has a group of its own");
      audit.Require(root.feeds().Has(shard.group) == is_sealed && !root.feeds().Flows(shard.group),
                    "a new shard's feed begins with the seal, and waits for the switch");
    }
  }
  return sealed;
}

}  // namespace

void CheckInvariants(mvcc::Audit& audit, const RootMachine& root) {
  audit.Require(audit.keys() == 0, "the root has no keys");
  audit.RequireNoFall(root.reserved(), "no revision is reserved twice");
  audit.RequireNoFall(root.horizon(), "the horizon never falls");
  audit.RequireNoFall(root.list().version, "the list's version never falls");
  audit.RequireNoFall(root.last_group().value, "a retired group stays retired");
  audit.Require(root.horizon() <= audit.revision(), "the horizon is in the past");
  audit.Require(root.users_changed() <= root.horizon(), "no vote outlives a change of the users");

  const std::vector<Shard>& shards = root.list().shards;
  audit.Require(shards.empty() || OwnAllKeys(shards), "each key has exactly one shard");
  const std::set<GroupId> sealed = AuditReplacements(audit, root);
  const Feeds& feeds = root.feeds();
  for (const Shard& shard : shards) {
    audit.Require(
        feeds.Has(shard.group) && feeds.Flows(shard.group) != sealed.contains(shard.group),
        "a shard gets its items unless it is sealed", shard.bounds.begin);
    audit.Require(feeds.Newest(shard.group) <= audit.revision(), "no item is ahead of the root",
                  shard.bounds.begin);
  }
}

void CheckInvariants(mvcc::Audit& audit, const ShardMachine& shard) {
  using Phase = ShardMachine::Phase;
  audit.Require((shard.phase() == Phase::kImporting) == (shard.item() == 0),
                "the first item ends the import");
  audit.Require(shard.phase() == Phase::kOpen || shard.parts() == 0,
                "only an open shard has parts");
  if (shard.phase() == Phase::kImporting) return;  // so is a plain store
  audit.Require(shard.item() <= audit.revision() && shard.oldest_part() <= audit.revision(),
                "no command can get a revision before an applied item or a part");
  audit.Require(shard.phase() != Phase::kSealed || shard.item() == audit.revision(),
                "a sealed shard stays at the seal's revision");
  const auto keys = audit.Under("");
  audit.Require(keys.empty() || (shard.bounds().Has(keys.begin()->first) &&
                                 shard.bounds().Has(std::prev(keys.end())->first)),
                "a shard has only its own keys");
}

}  // namespace cairn::sharding

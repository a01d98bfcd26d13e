#include "src/services/zookeeper/machine/invariants.h"

#include <set>

#include "src/base/ordered_key.h"
#include "src/services/zookeeper/tree/path.h"
#include "src/services/zookeeper/tree/records.h"

namespace cairn::zookeeper {
namespace {

template <class Record>
bool FindAudited(mvcc::Audit& audit, std::string_view key, Record* record) {
  const mvcc::Audit::Record* stored = audit.Find(key);
  return stored != nullptr &&
         audit.Require(Decode(stored->View(key), record), "each record can be decoded", key);
}

// An import brings any zxids, versions and times, so no rule names those.
void AuditPath(mvcc::Audit& audit, std::string_view path) {
  const auto require = [&](bool holds, const char* rule) { audit.Require(holds, rule, path); };
  std::string key;
  NodeRecord record;
  Counters counters;
  const bool exists = FindAudited(audit, NodeKey(path, &key), &record);
  const bool counted = FindAudited(audit, CountersKey(path, &key), &counters);
  const Node& node = record.node;
  const size_t children = audit.Under(ChildKeys(path).from).size();
  require(exists || children == 0, "each node has a parent");
  require(counted == node.counted, "a node has counters exactly if it says so");
  require(counters.children == children, "a node counts its children");
  require(audit.Has(SweptKey(path, &key)) == node.swept,
          "the sweeper knows exactly the containers and TTL nodes");
  if (node.owner == 0) return;
  require(children == 0 && !node.swept, "an ephemeral node is a plain leaf");
  require(audit.Has(SessionKey(node.owner, &key)), "an ephemeral node has a session");
}

void AuditSessions(mvcc::Audit& audit, const lease::Lessor& lessor) {
  audit.Require(audit.Under("s").size() == lessor.count(), "sessions and leases end together");
  for (const auto& [key, before] : audit.Changed("s")) {
    SessionRecord session;
    if (!FindAudited(audit, key, &session)) continue;
    const auto lease = lessor.Find(static_cast<int64_t>(NumberInKey(key, 1)));
    audit.Require(lease && lease->ttl * 1000 >= session.timeout_ms,
                  "a session's lease outlasts its timeout", key);
  }
}

}  // namespace

void CheckInvariants(mvcc::Audit& audit, const Machine& machine) {
  std::set<std::string> paths;
  for (const auto& [key, before] : audit.Changed("")) {
    if (key == "r") paths.emplace(kRootPath);
    if (key.front() == 'c' || key.front() == 't') paths.insert(key.substr(1));
    if (key.front() == 'n') paths.emplace(ParentOf(*paths.insert(PathOfNodeKey(key)).first));
  }
  for (const std::string& path : paths) AuditPath(audit, path);
  AuditSessions(audit, machine.lessor());
  audit.RequireNoFall(machine.zxid(), "the zxid never falls");
  const size_t nodes = audit.Under("n").size() + audit.Under("r").size();
  audit.Require(static_cast<size_t>(machine.nodes()) == nodes, "the tree counts its nodes");
}

}  // namespace cairn::zookeeper

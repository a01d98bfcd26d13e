#include "sim/invariants.h"

#include "src/cluster/placement/invariants.h"
#include "src/objects/catalog/invariants.h"
#include "src/objects/ledger/invariants.h"
#include "src/objects/ledger/ledger.h"
#include "src/objects/node/store_kind.h"
#include "src/services/etcd/state/invariants.h"
#include "src/services/jobs/records/invariants.h"
#include "src/services/mount/cleaner/invariants.h"
#include "src/services/mount/machine/commands.h"
#include "src/services/primary/pair/invariants.h"
#include "src/services/sharding/state/invariants.h"
#include "src/services/volumes/state/invariants.h"
#include "src/services/zookeeper/machine/invariants.h"

namespace cairn::sim {
namespace {

void CheckFiles(mvcc::Audit& audit, member::GroupMember& replica) {
  objects::OwnedLists lists;
  objects::CheckCatalogInvariants(audit, replica.store(), &lists);
  jobs::CheckInvariants(audit, &lists);
  objects::CheckLedgerInvariants(audit, objects::ReadLedgerState(replica.store()), replica.lessor(),
                                 lists);
}

void CheckMachine(mvcc::Audit& audit, member::GroupMember& replica) {
  const mvcc::Store& store = replica.store();
  etcd::CheckInvariants(audit, store, replica.lessor(), replica.directory());
  if (replica.id() == kFirstGroup) placement::CheckInvariants(audit, store);
  if (replica.kind() == placement::kEtcdKind) primary::CheckInvariants(audit);
  if (replica.kind() == objects::kStoreName) CheckFiles(audit, replica);
  if (replica.kind() == mount::kStoreKind) mount::CheckInvariants(audit);
  const apply::KindApplier* machine = &replica.kind_applier();
  if (const auto* tree = dynamic_cast<const zookeeper::Machine*>(machine))
    zookeeper::CheckInvariants(audit, *tree);
  if (const auto* volume = dynamic_cast<const volumes::Machine*>(machine))
    volumes::CheckInvariants(audit, store, *volume);
  if (const auto* root = dynamic_cast<const sharding::RootMachine*>(machine))
    sharding::CheckInvariants(audit, *root);
  if (const auto* shard = dynamic_cast<const sharding::ShardMachine*>(machine))
    sharding::CheckInvariants(audit, *shard);
}

}  // namespace

Invariants::Invariants(Violations& violations) : violations_(violations) {
  CHECK(apply::entry_auditor == nullptr, "one cluster at a time");
  apply::entry_auditor = this;
}

Invariants::~Invariants() { apply::entry_auditor = nullptr; }

void Invariants::OnOpened(member::GroupMember& replica, env::sim::Process& process) {
  mvcc::Store& store = replica.store();
  replicas_[&store] = &replica;
  Group& group = groups_[replica.id()];
  if (store.revision() <= group.audit.revision()) return;
  // A replica applies nothing before it has opened, so the group begins with a prepared state.
  group.checked = store.applied().index;
  process.SetInspecting(true);
  if (const Status s = group.audit.Load(store); !s.ok())
    violations_.Report("invariants", s.ToString());
  process.SetInspecting(false);
}

void Invariants::OnClosed(const member::GroupMember* replica) {
  std::erase_if(replicas_, [replica](const auto& open) { return open.second == replica; });
}

// The process may have crashed earlier in this task. Its entry is committed all the same, and the
// checks read only memory.
void Invariants::AfterEntry(const mvcc::Store& store) {
  const auto found = replicas_.find(&store);
  if (found == replicas_.end() || !violations_.empty()) return;
  member::GroupMember& replica = *found->second;
  Group& group = groups_.at(replica.id());
  if (store.applied().index <= group.checked) return;
  group.checked = store.applied().index;
  ++entries_;
  group.audit.Follow(replica.store());
  CheckMachine(group.audit, replica);
  if (group.audit.broken().empty()) return;
  violations_.Report("invariants", "entry " + std::to_string(group.checked.value) +
                                       " of the store " + replica.name() +
                                       " breaks the rule: " + group.audit.broken());
}

}  // namespace cairn::sim

#include "src/etcd/wiring/store_kind.h"

#include <memory>
#include <string>

#include "src/base/check.h"
#include "src/etcd/state/watch_event.h"

namespace cairn::etcd {

void AddStoreKind(member::HostOptions& options) {
  member::StoreKind& kind = options.kinds[std::string(placement::kEtcdKind)];
  kind.make = [](const member::MachineParts& parts) {
    return std::unique_ptr<apply::KindApplier>(
        std::make_unique<Machine>(parts.store, parts.cluster, parts.alarms, parts.directory,
                                  parts.lessor, parts.versions, parts.group, parts.map_changed));
  };
  kind.events = kWatchEvents;
}

Machine& MachineOf(member::GroupMember& group) {
  CHECK(group.kind() == placement::kEtcdKind);
  return static_cast<Machine&>(group.kind_applier());
}

}  // namespace cairn::etcd

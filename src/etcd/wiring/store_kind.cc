#include "src/etcd/wiring/store_kind.h"

#include <memory>
#include <string>

#include "src/etcd/state/machine.h"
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

}  // namespace cairn::etcd

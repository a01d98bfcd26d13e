#include "src/services/etcd/wiring/store_kind.h"

#include <memory>
#include <string>

#include "src/base/check.h"
#include "src/services/etcd/state/watch_event.h"
#include "src/store/auth/records.h"

namespace cairn::etcd {

void AddStoreKind(member::HostOptions& options) {
  member::StoreKind& kind = options.kinds[std::string(placement::kEtcdKind)];
  kind.make = [](const member::MachineParts& parts) -> Result<std::unique_ptr<apply::KindApplier>> {
    auto machine =
        std::make_unique<Machine>(parts.store, parts.cluster, parts.alarms, parts.directory,
                                  parts.lessor, parts.versions, parts.group, parts.map_changed);
    if (!machine->loaded().ok()) return machine->loaded();
    return std::unique_ptr<apply::KindApplier>(std::move(machine));
  };
  kind.events = kWatchEvents;
  // With the secret, a reader of the backup could make tokens. The first login draws a new one.
  kind.save = [](std::string_view name, std::string_view value) {
    if (name != auth::kStateKey) return std::string(value);
    auth::State state = auth::DecodeState(value);
    state.token_secret.clear();
    return auth::Encode(state);
  };
}

Machine& MachineOf(member::StoreCopy& group) {
  auto* const machine = dynamic_cast<Machine*>(&group.kind_applier());
  CHECK(machine != nullptr);
  return *machine;
}

}  // namespace cairn::etcd

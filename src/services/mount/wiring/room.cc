#include "src/services/mount/wiring/room.h"

#include <algorithm>
#include <string>

#include "src/cluster/monitor/room.h"
#include "src/services/mount/machine/machine.h"

namespace cairn::mount {

void AddRoomOfFileSystems(member::HostView& host, cairnpb::Vitals* vitals) {
  constexpr monitor::Promise kPromise = monitor::Promise::kFileRoom;
  for (member::StoreCopy* const group : host.OpenGroups()) {
    if (group->kind() != kStoreKind) continue;
    const Machine& machine = Machine::Of(group->kind_applier());
    const std::string name(group->name());
    monitor::Quotas quotas(kPromise, "the file system " + name + " and its subtrees");
    quotas.Add(machine.head().used_bytes(),
               static_cast<uint64_t>(std::max<int64_t>(group->record().quota_bytes, 0)),
               [&] { return "the file system " + name; });
    for (const auto& entry : machine.subtrees()) {
      const Subtree& subtree = entry.second;
      if (subtree.path.empty()) continue;
      quotas.Add(subtree.used_bytes, subtree.quota,
                 [&] { return "the subtree " + name + ":" + subtree.path; });
    }
    for (const monitor::Evidence& evidence : quotas.ToEvidence())
      monitor::AddEvidence(evidence, vitals);
  }
}

}  // namespace cairn::mount

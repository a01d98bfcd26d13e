#include "src/cluster/member/groups/urgent_groups.h"

#include "src/cluster/member/groups/group_frames.h"
#include "src/cluster/member/groups/local_groups.h"

namespace cairn::member {

void UrgentGroups::Add(GroupId id) {
  const env::Time until = host_.executor().Now() + 5 * settings_.election_timeout;
  if (until_.insert_or_assign(id, until).second) Ask(id);
}

void UrgentGroups::Ask(GroupId id) {
  env::Executor& executor = host_.executor();
  const placement::StoreRecord* store = host_.stores().Find(id);
  GroupMember* group = host_.groups().Find(id);
  const bool led = group != nullptr && group->replica().leader() != kNobody;
  if (store == nullptr || led || executor.Now() > until_.at(id)) {
    until_.erase(id);
    return;
  }
  host_.groups().Prioritize(id);
  for (const NodeId holder : store->holders) {
    if (holder == host_.self() || !host_.Reaches(holder)) continue;
    SendNumbers(host_.sender(), holder, kPrioritizeFrame, {id.value});
  }
  executor.Schedule(executor.Now() + settings_.heartbeat_interval, [this, id] { Ask(id); });
}

}  // namespace cairn::member

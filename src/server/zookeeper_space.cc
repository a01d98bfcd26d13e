#include "src/server/zookeeper_space.h"

#include <string>

#include "src/etcd/state/alarm_applier.h"

namespace cairn::server {
namespace {

constexpr env::Duration kSpaceLookEvery = env::seconds(1);

etcd::Limits WithoutQuota() {
  etcd::Limits limits;
  limits.quota_backend_bytes = -1;
  return limits;
}

}  // namespace

ZooKeeperSpace::ZooKeeperSpace(member::GroupMember& group, NodeId self, int64_t default_bytes)
    : group_(group),
      executor_(group.env().executor),
      self_(self),
      default_bytes_(default_bytes),
      quota_(executor_, group.replica(), group.store(), group.applier(), group.alarms(), self,
             WithoutQuota(), group.name()) {
  group.store().observers().removal.Add(this, [this] { quota_.OnRemoval(); });
  Look();
}

ZooKeeperSpace::~ZooKeeperSpace() {
  group_.store().observers().removal.Remove(this);
  executor_.Cancel(timer_);
}

void ZooKeeperSpace::Look() {
  const env::Time next = executor_.Now() + kSpaceLookEvery;
  timer_ = executor_.Schedule(next, [this] { Look(); });
  const int64_t own = group_.record().quota_bytes;
  const int64_t limit = own != 0 ? own : default_bytes_;
  quota_.SetLimit(limit);
  for (const alarm::Alarm& alarm : group_.alarms().Get(alarm::Type::kNoSpace)) {
    // The alarm of a member that has left falls to the others.
    if (alarm.member != self_ && group_.record().IsHolder(alarm.member)) continue;
    const auto bytes = static_cast<int64_t>(etcd::DataBytes(group_.store().stats()));
    if (limit >= 0 && bytes > limit - limit / 10) return;
    std::string command;
    etcd::EncodeCommand(etcd::CommandKind::kAlarm, etcd::EncodeDeactivation(alarm), &command);
    group_.replica().Propose(command, next, [](const Result<std::string>&) {});
  }
}

}  // namespace cairn::server

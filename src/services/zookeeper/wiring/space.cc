#include "src/services/zookeeper/wiring/space.h"

#include <functional>
#include <string>

#include "src/cluster/background/report.h"

namespace cairn::zookeeper {
namespace {

constexpr env::Duration kSpacePollInterval = env::seconds(1);
constexpr env::Duration kAlarmTimeout = env::seconds(7);

}  // namespace

Space::Space(const member::HostView& host, member::StoreCopy& group, int64_t default_bytes)
    : host_(host),
      group_(group),
      executor_(group.env().executor),
      self_(host.self()),
      default_bytes_(default_bytes),
      quota_({.executor = executor_,
              .replica = group.replica(),
              .store = group.store(),
              .alarms = group.alarms(),
              .self = self_,
              .store_name = group.name(),
              .alarm_timeout = kAlarmTimeout,
              .tell_of_growth = std::bind_front(&apply::Applier::TellOfGrowth, &group.applier())}) {
  group.store().observers().removal.Add(this, [this] { quota_.OnRemoval(); });
  Poll();
}

Space::~Space() { group_.store().observers().removal.Remove(this); }

void Space::Poll() {
  const env::Time next = executor_.Now() + kSpacePollInterval;
  timer_.At(next, [this] { Poll(); });
  const member::StoreDefaults::Quota wanted =
      host_.store_defaults().QuotaFor(group_.record().quota_bytes, default_bytes_);
  const int64_t limit = wanted.bytes;
  quota_.SetLimit(limit, wanted.may_be_old);
  for (const alarm::Alarm& alarm : group_.alarms().Get(alarm::Type::kNoSpace)) {
    // The alarm of a member that has left falls to the others.
    if (alarm.member != self_ && group_.record().IsHolder(alarm.member)) continue;
    const auto bytes = static_cast<int64_t>(frontend::DataBytes(group_.store().stats()));
    if (limit >= 0 && bytes > limit - limit / 10) return;
    group_.replica().Propose(alarm::DisarmCommand(alarm), next,
                             background::LogFailure("disarm the alarm", group_.name()));
  }
}

}  // namespace cairn::zookeeper

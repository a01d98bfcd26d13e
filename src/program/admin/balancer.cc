#include "src/program/admin/balancer.h"

#include <algorithm>
#include <cstdlib>
#include <utility>

#include "src/base/log.h"

namespace cairn::admin {
namespace {

constexpr int kLookEvery = 10;  // election timeouts
// Members report once a second, and the reports must show the last step.
constexpr env::Duration kLeastBetweenLooks = env::seconds(2);

}  // namespace

Balancer::Balancer(env::Executor& executor, member::Host& host, StatusService& status)
    : executor_(executor),
      host_(host),
      status_(status),
      election_timeout_(host.options().replica.election_timeout) {
  LookLater();
}

void Balancer::LookLater() {
  executor_.Schedule(executor_.Now() + std::max(kLookEvery * election_timeout_, kLeastBetweenLooks),
                     lifetime_.Guard([this] {
                       Look();
                       LookLater();
                     }));
}

void Balancer::Look() {
  const auto is_balanced = [](const auto& each) { return each.second.balanced; };
  if (host_.Find(kFirstGroup) == nullptr || std::ranges::none_of(host_.stores().all(), is_balanced))
    return;
  const cairnpb::Report report = status_.Look();
  const auto id_of = [&report](const std::string& name) {
    const auto member = std::ranges::find(report.members(), name, &cairnpb::Member::name);
    return NodeId(std::strtoull(member->id().c_str(), nullptr, 16));
  };
  const std::optional<BalanceStep> step = NextBalanceStep(report);
  const bool due = step && id_of(step->from) == host_.options().self;
  // A short burst moves nothing.
  if (std::exchange(was_due_, due) && due) Take(*step, id_of(step->to));
}

void Balancer::Take(const BalanceStep& step, NodeId to) {
  member::GroupMember* const group = host_.Find(step.group);
  if (group == nullptr) return;
  log::Info(step.leader ? "the balancer hands a leadership over" : "the balancer moves a copy",
            {{"store", group->name()}, {"to", to}});
  if (step.leader) return group->replica().TransferLeadership(to, [](const Status&) {});
  member::Where where{.members = group->record().wanted.members};
  std::ranges::replace(where.members, host_.options().self, to);
  host_.admin().Move(group->name(), where, executor_.Now() + 5 * election_timeout_,
                     [](const auto&) {});
}

}  // namespace cairn::admin

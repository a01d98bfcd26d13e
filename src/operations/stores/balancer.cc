#include "src/operations/stores/balancer.h"

#include <algorithm>
#include <cstdlib>
#include <functional>
#include <utility>

#include "src/base/log.h"
#include "src/cluster/background/proposal.h"
#include "src/cluster/member/store_handle.h"

namespace cairn::stores {
namespace {

constexpr int kBalancePollEvery = 10;  // election timeouts
// Members report once a second, and the reports must show the last step.
constexpr env::Duration kLeastBalancePollInterval = env::seconds(2);

}  // namespace

Balancer::Balancer(member::Host& host, status::StatusService& status)
    : host_(host),
      status_(status),
      election_timeout_(host.options().replica.election_timeout),
      runner_(host.executor(), "",
              std::max(kBalancePollEvery * election_timeout_, kLeastBalancePollInterval)),
      job_(runner_, "balance stores", "", std::bind_front(&Balancer::Poll, this), [this] {
        return std::ranges::any_of(host_.stores().all(),
                                   [](const auto& each) { return each.second.balanced; });
      }) {
  runner_.ReportTo(host.board());
}

env::Routine<Status> Balancer::Poll(background::Job&) {
  const cairnpb::Report report = status_.CurrentReport();
  const auto id_of = [&report](const std::string& name) {
    const auto member = std::ranges::find(report.members(), name, &cairnpb::Member::name);
    return NodeId(std::strtoull(member->id().c_str(), nullptr, 16));
  };
  const std::optional<BalanceStep> step = NextBalanceStep(report);
  const bool due = step && id_of(step->from) == host_.self();
  // A short burst moves nothing.
  if (!std::exchange(was_due_, due) || !due) co_return OkStatus();
  const placement::StoreRecord* const store = host_.stores().Find(step->group);
  if (store == nullptr || !host_.StatusOf(step->group).serves) co_return OkStatus();
  const env::Future<Status> taken = Take(*step, *store, id_of(step->to));
  co_return co_await taken;
}

env::Future<Status> Balancer::Take(const BalanceStep& step, const placement::StoreRecord& store,
                                   NodeId to) {
  log::Info(step.leader ? "the balancer hands a leadership over" : "the balancer moves a copy",
            {{"store", store.name}, {"to", to}});
  const env::Time deadline = host_.executor().Now() + 5 * election_timeout_;
  env::Future<Status> taken;
  if (step.leader) {
    const auto transfer = [to](member::StoreCopy& copy,
                               const member::StoreHandle::Done<bool>& back) {
      copy.replica().TransferLeadership(
          to, [back](const Status& moved) { back(moved.ok() ? Result<bool>(true) : moved); });
    };
    member::StoreHandle(host_, store.group)
        .Post<bool>(deadline, transfer, background::StatusSetter(taken));
  } else {
    member::Where where{.members = store.wanted.members};
    std::ranges::replace(where.members, host_.self(), to);
    host_.admin().Move(store.name, where, deadline, background::StatusSetter(taken));
  }
  return taken;
}

}  // namespace cairn::stores

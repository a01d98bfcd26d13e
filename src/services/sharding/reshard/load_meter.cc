#include "src/services/sharding/reshard/load_meter.h"

#include <algorithm>
#include <utility>

#include "src/cluster/member/host_view.h"

namespace cairn::sharding::reshard {
namespace {

constexpr env::Duration kMeasureEvery = env::seconds(1);
constexpr double kNewestCounts = 0.3;
// A loop that is busy with something else must not make a quiet group look hot.
constexpr double kMostSecondsForACommand = 250e-6;

}  // namespace

LoadMeter::LoadMeter(member::HostView& host, Order& order, std::function<double()> busy_seconds,
                     std::shared_ptr<AllRates> rates)
    : host_(host),
      order_(order),
      busy_seconds_(std::move(busy_seconds)),
      rates_(std::move(rates)),
      timer_(host.executor()) {
  timer_.Every(kMeasureEvery, [this] { Measure(); });
}

double LoadMeter::LoadOf(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? 0 : found->second.load;
}

void LoadMeter::Measure() {
  const auto counts = [](const auto& s) { return s.second.balanced || s.second.is_shard(); };
  if (std::ranges::none_of(host_.stores().all(), counts)) return groups_.clear();
  std::map<GroupId, Use> now;
  std::map<GroupId, double> commands;
  double all = 0;
  for (member::StoreCopy* group : host_.OpenGroups()) {
    const uint64_t applied = group->applier().stats().commands;
    const auto before = groups_.find(group->id());
    ShardCopy* const shard = order_.FindShard(group->id());
    const uint64_t reads = shard != nullptr ? shard->reads().work() : 0;
    now[group->id()] = {applied, reads, LoadOf(group->id())};
    if (before == groups_.end() || applied < before->second.applied || reads < before->second.reads)
      continue;
    const bool leads = group->replica().leader() == host_.self();
    all += commands[group->id()] =
        static_cast<double>(applied - before->second.applied) * (leads ? 2 : 1) +
        static_cast<double>(reads - before->second.reads);
  }
  const env::Time time = host_.executor().Now();
  const double span = std::chrono::duration<double>(time - std::exchange(measured_, time)).count();
  double each = kMostSecondsForACommand;
  if (busy_seconds_) {
    const double busy = busy_seconds_();
    each = std::min(each,
                    SecondsForACommand({(busy - std::exchange(busy_, busy)) / span, all / span}));
  }
  for (const auto& [group, count] : commands) {
    double& load = now[group].load;
    load += kNewestCounts * (std::clamp(count * each / span, 0.0, 1.0) - load);
  }
  groups_ = std::move(now);
}

double LoadMeter::SecondsForACommand(const Rates& own) {
  const auto rates = rates_->Lock();
  (*rates)[host_.lane()] = own;
  Rates sum;
  for (const auto& [lane, each] : *rates) {
    sum.busy_seconds += each.busy_seconds;
    sum.commands += each.commands;
  }
  return sum.busy_seconds / std::max(sum.commands, 1.0);
}

}  // namespace cairn::sharding::reshard

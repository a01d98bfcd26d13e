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

LoadMeter::LoadMeter(env::Executor& executor, member::HostView& host, Order& order,
                     std::function<double()> busy_seconds)
    : executor_(executor), host_(host), order_(order), busy_seconds_(std::move(busy_seconds)) {
  Tick();
}

double LoadMeter::LoadOf(GroupId group) const {
  const auto found = groups_.find(group);
  return found == groups_.end() ? 0 : found->second.load;
}

void LoadMeter::Tick() {
  executor_.Schedule(executor_.Now() + kMeasureEvery, lifetime_.Guard([this] {
    const auto counts = [](const auto& s) { return s.second.balanced || s.second.is_shard(); };
    if (std::ranges::any_of(host_.stores().all(), counts)) return AddBusy(env::kMainLoop, 0);
    groups_.clear();
    Tick();
  }));
}

void LoadMeter::AddBusy(size_t lane, double sum) {
  if (busy_seconds_) sum += busy_seconds_();
  const size_t next = (lane + 1) % host_.lanes().size();
  if (next == lane) return Measure(sum);
  host_.lanes()[next]->Post(lifetime_.Guard(
      [this, next, sum] { next == env::kMainLoop ? Measure(sum) : AddBusy(next, sum); }));
}

void LoadMeter::Measure(double busy) {
  std::map<GroupId, Use> now;
  std::map<GroupId, double> commands;
  double all = 0;
  for (member::GroupMember* group : host_.OpenGroups()) {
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
  double each = kMostSecondsForACommand;
  if (busy_seconds_)
    each = std::min(each, (busy - std::exchange(busy_, busy)) / std::max(all, 1.0));
  const std::chrono::duration<double> span =
      executor_.Now() - std::exchange(measured_, executor_.Now());
  for (const auto& [group, count] : commands) {
    double& load = now[group].load;
    load += kNewestCounts * (std::clamp(count * each / span.count(), 0.0, 1.0) - load);
  }
  groups_ = std::move(now);
  Tick();
}

}  // namespace cairn::sharding::reshard

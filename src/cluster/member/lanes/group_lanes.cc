#include "src/cluster/member/lanes/group_lanes.h"

#include <algorithm>
#include <utility>

#include "src/env/lanes.h"

namespace cairn::member {
namespace {

std::vector<std::unique_ptr<env::SideLoop>> NewLanes(const LoopOptions& options) {
  std::vector<std::unique_ptr<env::SideLoop>> loops;
  for (size_t lane = 1; options.count > 1 && lane <= options.count; ++lane)
    loops.push_back(options.source->NewLane(static_cast<env::Lane>(lane)));
  return loops;
}

}  // namespace

GroupLanes::GroupLanes(const env::Env& main, const LoopOptions& options,
                       std::function<env::Time()> read_until)
    : main_(main),
      read_until_(std::move(read_until)),
      loops_(NewLanes(options)),
      readings_(loops_.size() + 1),
      queue_(main.executor.io()) {
  executors_.push_back(&scopes_.emplace_back(main.executor));
  for (const auto& loop : loops_) {
    executors_.push_back(&scopes_.emplace_back(loop->env().executor));
    scopes_.front().Post([&loop] { loop->Start(); });
  }
}

void GroupLanes::End() {
  for (const auto& loop : loops_) loop->Stop();
}

env::Lane GroupLanes::LaneOf(GroupId id) const {
  if (!any()) return env::kMainLoop;
  return static_cast<env::Lane>(1 + id.value % env::kMostLanes % loops_.size());
}

env::Env GroupLanes::EnvOf(env::Lane lane) const {
  if (lane == env::kMainLoop) return main_;
  const env::Env own = loops_[lane - 1]->env();
  return {own.executor, own.files, main_.network};
}

// The answer comes behind all that was posted to the lane before it.
env::Time GroupLanes::ReadUntil() {
  const env::Lane lane = env::CurrentLane();
  if (lane == env::kMainLoop || std::exchange(readings_[lane].asked, true))
    return readings_[lane].until;
  const auto answer = [this, lane, now = scopes_[lane].Now()] {
    const env::Time until = read_until_ ? std::min(read_until_(), now) : now;
    scopes_[lane].Post([this, lane, until] { readings_[lane] = {until}; });
  };
  // The turn that gets the question may have looked at its sockets long before.
  queue_.executor().Post([this, answer] { scopes_.front().Post(answer); });
  return readings_[lane].until;
}

}  // namespace cairn::member

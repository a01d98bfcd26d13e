#include "src/services/etcd/api/leader_loss.h"

#include <utility>

namespace cairn::etcd {
namespace {

constexpr int kElections = 3;

}  // namespace

LeaderLoss::LeaderLoss(env::Executor& executor, const ThisMember& member,
                       env::Duration election_timeout, env::Task lost)
    : executor_(executor),
      member_(member),
      patience_(kElections * election_timeout),
      lost_(std::move(lost)) {}

void LeaderLoss::OnReplicaChanged() {
  if (member_.has_leader()) {
    executor_.Cancel(timer_);
    timer_ = {};
    return;
  }
  if (timer_ != env::TimerId()) return;
  timer_ = executor_.Schedule(executor_.Now() + patience_, [this] {
    timer_ = {};
    if (!member_.has_leader()) lost_();
  });
}

}  // namespace cairn::etcd

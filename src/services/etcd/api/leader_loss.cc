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
      timeout_(kElections * election_timeout),
      lost_(std::move(lost)) {}

void LeaderLoss::OnReplicaChanged() {
  if (member_.has_leader()) {
    timer_.Cancel();
    return;
  }
  if (timer_.waiting()) return;
  timer_.After(timeout_, [this] {
    if (!member_.has_leader()) lost_();
  });
}

}  // namespace cairn::etcd

#include "src/cluster/member/groups/open_queue.h"

#include "src/base/check.h"

namespace cairn::member {

void OpenQueue::Add(GroupId group, env::Task work, env::Task done) {
  const Rank rank{Asker::kNobody, ++calls_};
  CHECK(ranks_.emplace(group, rank).second, "a group has one job at a time");
  waiting_.emplace(rank, Job{group, std::move(work), std::move(done)});
  Start();
}

// A peer asks for each group that it opens. If it is ahead of us, the group that its client wants
// would wait behind all those. So the newest request of a peer goes first.
void OpenQueue::Prioritize(GroupId group, Asker asker) {
  const auto found = ranks_.find(group);
  if (found == ranks_.end() || found->second.first <= asker) return;
  auto job = waiting_.extract(found->second);
  ++calls_;
  job.key() = found->second = {asker, asker == Asker::kPeer ? -calls_ : calls_};
  waiting_.insert(std::move(job));
}

void OpenQueue::Start() {
  for (Slot& slot : slots_) {
    if (slot.busy || waiting_.empty()) continue;
    Job job = std::move(waiting_.extract(waiting_.begin()).mapped());
    ranks_.erase(job.group);
    if (slot.worker == nullptr) slot.worker = executor_.NewWorker("open", env::Priority::kOrdinary);
    slot.busy = true;
    slot.worker->Run(std::move(job.work), [this, &slot, done = std::move(job.done)]() mutable {
      slot.busy = false;
      Start();
      done();
    });
  }
}

}  // namespace cairn::member

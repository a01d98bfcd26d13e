// FenceKeeper: gives each store the fence that the site's record names, and removes any other. In a
// hand-over it also records which stores are fenced. It belongs to the main loop.
#pragma once

#include <cstdint>
#include <set>
#include <vector>

#include "src/cluster/apply/site.h"
#include "src/cluster/background/runner.h"
#include "src/cluster/member/host.h"

namespace cairn::standby {

class FenceKeeper final : private member::GroupObserver {
 public:
  // Both outlive it.
  FenceKeeper(member::Host& host, background::Runner& runner);
  FenceKeeper(const FenceKeeper&) = delete;
  FenceKeeper& operator=(const FenceKeeper&) = delete;
  ~FenceKeeper() { host_.RemoveObserver(this); }

 private:
  struct Seen {
    std::vector<alarm::Alarm> fences;
    bool leads = false;
  };

  void OnOpened(member::GroupMember& group) override;
  void OnClosing(member::GroupMember& group) override { unchecked_.erase(group.id()); }
  apply::SiteRecord Site();
  env::Routine<Status> Pass(background::Job& job);
  env::Future<Result<Seen>> See(GroupId group, env::Time deadline);
  bool Mend(GroupId group, const Seen& seen, NodeId wanted);

  member::Host& host_;
  // An ordinary cluster has none, so this costs it nothing.
  std::set<GroupId> unchecked_;
  uint64_t record_ = 0;  // the number of the last one that it has seen
  env::Time next_round_, rounds_until_;
  background::Job job_;
};

}  // namespace cairn::standby

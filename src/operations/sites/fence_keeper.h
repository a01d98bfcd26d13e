// FenceKeeper: gives each store the fence that the site's record names, and removes any other. In a
// hand-over it first pauses the mounts of each file system, and it records which stores have done each
// step. It belongs to the first group's loop.
#pragma once

#include <cstdint>
#include <deque>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/apply/fence.h"
#include "src/cluster/apply/site.h"
#include "src/cluster/background/runner.h"
#include "src/cluster/member/host.h"

namespace cairn::standby {

class FenceKeeper {
 public:
  // Both outlive it. Make it before the loops start.
  FenceKeeper(member::Host& host, background::Runner& runner);
  FenceKeeper(const FenceKeeper&) = delete;
  FenceKeeper& operator=(const FenceKeeper&) = delete;

 private:
  struct SeenMounts {
    std::string file_system;
    uint64_t pauses = 0, paused_for = 0;  // as in mount::Head
    bool may_pause = false;               // the store has the format for it
    std::string unpaused;                 // as mount::DescribeUnpaused
  };
  struct Seen {
    std::vector<alarm::Alarm> fences;
    bool leads = false;
    std::optional<SeenMounts> mounts = {};  // only of a file system
  };

  // Tells the keeper of the copies of one loop.
  class Watcher final : private member::GroupObserver {
   public:
    Watcher(FenceKeeper& keeper, member::HostView& view) : keeper_(keeper), view_(view) {
      view_.AddObserver(this);
    }
    ~Watcher() { view_.RemoveObserver(this); }

   private:
    void OnOpened(member::StoreCopy& copy) override;
    void OnClosing(member::StoreCopy& copy) override;

    FenceKeeper& keeper_;
    member::HostView& view_;
  };

  apply::SiteRecord Site();
  env::Routine<Status> Pass(background::Job& job);
  env::Future<Result<Seen>> See(GroupId group, env::Time deadline);
  static std::string WhyNotQuiet(const Seen& seen, const apply::SiteRecord& site);
  bool MendFence(GroupId group, const Seen& seen, NodeId wanted);
  bool MendPause(GroupId group, const Seen& seen, const apply::SiteRecord& site);
  void Propose(GroupId group, const std::string& command, const char* purpose);
  void Keep(GroupId group, const Seen& seen, apply::SiteRecord& site);

  member::Host& host_;
  std::set<GroupId> open_;
  // An ordinary cluster has none, so this costs it nothing.
  std::set<GroupId> unchecked_;
  uint64_t record_ = 0;  // the number of the last one that it has seen
  env::Time next_round_, rounds_until_;
  // The order and the role of the present step, and when this member first saw it.
  std::pair<uint64_t, apply::SiteRole> step_;
  env::Time step_began_;
  background::Job job_;
  std::deque<Watcher> watchers_;
};

}  // namespace cairn::standby

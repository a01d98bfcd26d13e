// RunningServices: the services of a member and their parts, by loop. It calls each one on its own
// loop. Fill it before the loops start, and then use it on the first group's.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <span>
#include <vector>

#include "src/cluster/member/host_view.h"
#include "src/env/timer.h"
#include "src/services/frontend/call_table.h"
#include "src/services/frontend/service.h"

namespace cairn::operations {

// Destroy it before the services, because it owns the coroutines of their calls.
class RunningServices {
 public:
  // `first` is the view of the first group's loop. `serves` is as for a CallTable.
  RunningServices(member::HostView& first, std::function<bool()> serves);

  void Add(const member::HostView& home, frontend::Running& running);
  frontend::CallTable& CallsOn(const member::HostView& home);
  // Once all are added: the calls of all loops.
  const frontend::CallTable& JoinCalls();

  // Any loop may ask for its own.
  std::span<frontend::Running* const> On(const member::HostView& home) const {
    return running_[home.lane()];
  }

  // As in frontend::Running. Stop does not wait long for a loop that is stuck, and `done` runs in a
  // later turn.
  void OnSettings(const config::FlagValues& values);
  void Stop(env::Duration grace, env::Task done);

 private:
  void OnStopped();

  member::HostView& host_;
  std::vector<std::vector<frontend::Running*>> running_;  // by env::Lane
  frontend::CallTable calls_;
  std::map<env::Lane, frontend::CallTable> calls_of_others_;
  size_t stopping_ = 0;
  env::Task stopped_;
  env::Timer stop_timer_{host_.executor()};
};

}  // namespace cairn::operations

// Agreement: whether all members know users and fences (version::kGuardedCommands).
//
// A new cluster agrees on its formats within seconds after its first start. Calls that need these
// formats and come earlier wait for that.
#pragma once

#include <absl/functional/any_invocable.h>

#include <vector>

#include "src/base/status.h"
#include "src/cluster/version/versions.h"
#include "src/env/timer.h"

namespace cairn::etcd {

class Agreement {
 public:
  using Done = absl::AnyInvocable<void(const Status&)>;

  // The references must outlive this object.
  Agreement(env::Executor& executor, const version::Versions& versions)
      : executor_(executor), versions_(versions) {}

  bool reached() const { return versions_.Allows(version::kGuardedCommands); }
  // Ok if it is reached. Otherwise the error for the client.
  Status Check(version::Version needed = version::kGuardedCommands) const;
  // Calls `done` with Ok once it is reached, or with the error of Check() if that takes too long.
  // `done` may run within this call. It does not run after this object's end.
  void Await(env::Time deadline, Done done);

 private:
  struct Waiting {
    env::Time until;
    Done done;
  };
  void PollLater();
  void Poll();

  env::Executor& executor_;
  const version::Versions& versions_;
  std::vector<Waiting> waiting_;
  env::Timer timer_{executor_};  // while somebody waits
};

}  // namespace cairn::etcd

// The calls of a background job to its replica.
#pragma once

#include <string>
#include <string_view>

#include "src/env/routine.h"
#include "src/replication/replica/replica.h"

namespace cairn::background {

// A callback for a Result whose value nobody needs.
inline auto StatusSetter(const env::Future<Status>& future) {
  return [set = future.Setter()](const auto& result) { set(result.status()); };
}

inline env::Future<Status> Propose(replica::Replica& replica, std::string_view command,
                                   env::Time deadline) {
  env::Future<Status> applied;
  replica.Propose(command, deadline, StatusSetter(applied));
  return applied;
}

inline env::Future<Status> ReadIndex(replica::Replica& replica, env::Time deadline) {
  env::Future<Status> fresh;
  replica.ReadIndex(deadline, fresh.Setter());
  return fresh;
}

}  // namespace cairn::background

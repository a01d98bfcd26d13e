// `cairn user close` and `cairn user open`.
#pragma once

#include "src/operations/users/user_calls.h"

namespace cairn::users {

// Fails while the cluster has members that cannot close it.
Result<bool> IsClosed(UserCalls& calls);
// What clients without a login may do in a cluster that is not closed, as a list of permissions.
Result<std::string> RightsOfAnybody(UserCalls& calls);
client::Printed CloseCluster(const frontend::Invocation& call, UserCalls& calls);
client::Printed OpenCluster(const frontend::Invocation& call, UserCalls& calls);

}  // namespace cairn::users

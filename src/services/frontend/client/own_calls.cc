#include "src/services/frontend/client/own_calls.h"

#include "src/services/frontend/command.h"

namespace cairn::client {

Result<Identity> Whoami(frontend::RootClient& cluster) {
  // Every release has this call, so Ask does not wait for a member that knows it.
  const Result<std::string> found = cluster.Ask("/etcdserverpb.Auth/AuthStatus", {});
  if (!found.ok()) return found.status();
  Result<Identity> answer = cluster.Tell(kWhoamiCall);
  if (answer.status().code() == StatusCode::kUnimplemented) return Identity();
  return answer.ok() ? answer : cluster.Ask(kWhoamiCall);
}

}  // namespace cairn::client

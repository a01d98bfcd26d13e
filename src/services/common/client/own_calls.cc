#include "src/services/common/client/own_calls.h"

#include "src/services/common/command.h"

namespace cairn::client {

Result<Identity> Whoami(frontend::RootClient& cluster) {
  // Every release has this call, so Ask does not wait for a member that knows it.
  const Result<std::string> found = cluster.Ask("/etcdserverpb.Auth/AuthStatus", {});
  if (!found.ok()) return found.status();
  Result<std::string> answer = cluster.Tell(kWhoamiCall, {});
  if (answer.status().code() == StatusCode::kUnimplemented) return Identity();
  if (!answer.ok()) answer = cluster.Ask(kWhoamiCall, {});
  if (!answer.ok()) return answer.status();
  if (auto identity = codec::Parse<Identity>(*answer)) return *std::move(identity);
  return Status(StatusCode::kInternal, "the member's answer is malformed");
}

}  // namespace cairn::client

// Makes many calls side by side, so that they share round trips, and their changes share syncs.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "src/base/status.h"

namespace cairn::client {
class BlockingClient;
}

namespace cairn::declare {

struct Link {
  std::string path, request;
  std::function<Status(const Result<std::string>& answer)> take;
  bool hashes = false;  // the member computes a password's hash for it
};
// Each call begins when the one before has succeeded.
using Chain = std::vector<Link>;

// Each change of a user waits for all stores, on the loop of the default store. More would stall it.
inline constexpr size_t kMostCallsAtOnce = 32;
// A member computes one hash at a time. More would only wait there, until they time out.
inline constexpr size_t kMostHashesAtOnce = 2;

// Sends a call, and replies once, but not inside this call.
using SendLink = std::function<void(const Link&, std::function<void(const Result<std::string>&)>)>;

// After the first failure no further call begins. `done` gets that failure, once no call is under
// way. `chains` is not empty, nor is any of them, and it lives until then.
void StartChains(const std::vector<Chain>& chains, SendLink send,
                 std::function<void(const Status&)> done);

// The same for any chains, through the member that has answered last.
Status RunChains(std::vector<Chain> chains, client::BlockingClient& cluster);

}  // namespace cairn::declare

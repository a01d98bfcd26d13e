// `cairn store`: creates, shows, moves and removes the named stores of a running cluster.
#pragma once

#include <functional>
#include <span>
#include <string>

#include "src/base/status.h"

namespace cairnpb {
class StoreRequest;
}
namespace cairn::client {
class Dialer;
}
namespace cairn::env::posix {
class RealEnv;
}

namespace cairn::cli {

std::string StoreUsage();

// `arguments` follow the word `store`. Returns the exit status. An error: the command line is wrong.
Result<int> RunStore(std::span<const std::string> arguments,
                     std::span<const std::string> environment);

// ---- For `cairn volume`

struct StoreFlags;
// Runs after each store that is made.
using OnCreated = std::function<Status(const cairnpb::StoreRequest&)>;
// Prints its errors, and returns the exit status. `created` may be null.
int RunStoreVerb(env::posix::RealEnv& real, client::Dialer& dialer, const StoreFlags& flags,
                 OnCreated created);
// The first line of a file. It may be a pipe, so that a secret need not be on a disk.
Result<std::string> ReadPassword(const std::string& path);

}  // namespace cairn::cli

// `cairn store`: creates, shows, moves and removes the named stores of a running cluster.
#pragma once

#include <functional>
#include <vector>

#include "src/base/status.h"
#include "src/services/frontend/client/options.h"
#include "src/services/frontend/command.h"

namespace cairnpb {
class StoreRequest;
}

namespace cairn::client {
class BlockingClient;
}
namespace cairn::env {
class File;
}

namespace cairn::stores {

frontend::Command StoreCommand();

// ---- For `cairn volume`

// `create` has the further flags of that verb.
std::vector<frontend::FlagGroup> FlagsWith(std::vector<frontend::Flag> create);

struct StoreFlags;
// Runs after each store that is made.
using OnCreated = std::function<Status(const cairnpb::StoreRequest&)>;
// As Verb::run. `created` may be null.
Result<int> RunStoreVerb(const frontend::Invocation& call, const client::Options& options,
                         const StoreFlags& flags, OnCreated created);

// ---- For `cairn migrate`. The request is for Stores/Fill, and errors say what to do.

Status CheckFill(client::BlockingClient& members, const cairnpb::StoreRequest& request);
// It waits until the store is on its members again, and prints where that is.
Status FillStore(client::BlockingClient& members, const cairnpb::StoreRequest& request,
                 env::File& snapshot);

}  // namespace cairn::stores

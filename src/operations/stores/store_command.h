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

}  // namespace cairn::stores

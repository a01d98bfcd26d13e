// The port of a copy: HTTP for clients, and gRPC for the backups.
#pragma once

#include <cstdint>
#include <memory>

#include "src/net/http/server.h"
#include "src/services/primary/pair/gate.h"
#include "src/services/primary/pair/pair.h"

namespace cairn::primary {

// It does not listen yet. `pair` and `gate` must outlive it. `open_files` is the limit of the process.
// Without a gate, anybody may send requests.
std::unique_ptr<http::Server> NewPort(const env::Env& env, Pair& pair, Gate* gate = nullptr,
                                      uint64_t open_files = UINT64_MAX);

}  // namespace cairn::primary

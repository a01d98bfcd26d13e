// A witness as `cairn witness` runs it: with its directory, /health and /metrics, and what it tells
// the others for `cairn status`.
#pragma once

#include <memory>

#include "src/program/server/server.h"

namespace cairn::witness {

// Whether the witness must first ask the cluster who it is (server::Joining). An error says why it
// cannot start with these settings.
Result<bool> MustJoin(env::FileSystem& files, const config::Config& config);

// Like server::Server::Start. `ready` runs once the witness may vote and hears a leader.
Result<std::unique_ptr<server::Server>> StartProcess(
    env::Env env, env::Network& clients, const http::ConnectionLoops& loops, config::Config config,
    logging::LogNames& names, status::HostMonitor& host_monitor, env::Task free_ports,
    env::Task restart, env::Task removed, env::Task ready);

}  // namespace cairn::witness

// Server: one member as a process runs it: data directory, member and services. It only connects
// them. Use it on the main loop, where its callbacks run too.
#pragma once

#include <memory>
#include <vector>

#include "src/config/config.h"
#include "src/env/env.h"
#include "src/net/http/loops/loop_server.h"
#include "src/operations/logs/log_names.h"
#include "src/services/etcd/api/health/probes.h"

namespace cairn::status {
class HostMonitor;
}

namespace cairn::server {

class Server {
 public:
  // Opens the data directory, joins the cluster and listens for clients. On an error nothing
  // listens, and the message says what to do. Serving begins at once; the log says when there is a
  // leader. Aborted: the member was found to be removed at an earlier start.
  //
  // `env` has the network of the peers, `clients` is that of the clients. Both are from tls::Wrap.
  // Clients' connections run on `loops`, of which several group loops need at least one.
  // `names` outlives the server, which keeps it up to date. So does `host_monitor`, which it tells the
  // directories.
  // `free_ports` runs once everything else is ready: what still listens at the member's addresses
  // must end then.
  // `restart` runs at most once: the process should stop in order and start again, because its
  // log is damaged or its first group could not be opened again.
  // `removed` runs at most once: the process should stop in order for good. The member was removed
  // from the cluster, or has run before with data that is lost.
  // `ready` runs once there is a leader and the cluster knows this member.
  static Result<std::unique_ptr<Server>> Start(env::Env env, env::Network& clients,
                                               const http::ConnectionLoops& loops,
                                               config::Config config, logging::LogNames& names,
                                               status::HostMonitor& host_monitor,
                                               env::Task free_ports, env::Task restart,
                                               env::Task removed, env::Task ready);
  virtual ~Server() = default;

  // Stops in order: accepts no new connections, lets calls finish for a moment, then runs `done`.
  // The owner destroys the server after that.
  virtual void Stop(env::Task done) = 0;
};

// Answers only probes (etcd::ServeProbes), while the process has no data and asks others for
// its identity. It uses the addresses for metrics. Without those it uses the addresses for clients,
// where a tool that only tests the connection would take it for a member. Its destruction frees the
// addresses. In probes.cc.
Result<std::unique_ptr<http::Server>> AnswerProbes(env::Env env, const config::Config& config);
// The same with other answers, for a witness.
Result<std::unique_ptr<http::Server>> AnswerProbes(env::Env env, const config::Config& config,
                                                   const etcd::Probes& probes);

}  // namespace cairn::server

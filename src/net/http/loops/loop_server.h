// LoopServer: a Server whose connections live on further loops (docs/internals/loop.md). Its users
// cannot tell: it is used on the main loop, and handlers run there unless Steer says otherwise.
//
//     connection loop                                   main loop
//     sockets, TLS, Http1Session, Http2Session          listeners, handlers, admission, statistics
//     Forwarder  -------------- LoopBatch ----------->  LoopHandle, a RemoteSession a connection
//                <------------- MainBatch ------------
//
// The two sides share nothing, and each ignores events for what it has ended already.
//
// There is one budget. The main loop decides whether an answer or a large request fits, from the
// loops' reports and what it has sent since. A loop decides about the rest, from what the main loop
// tells it of the others. It stops reading before it is more than a window ahead (Slack).
//
// Each lane has a right side of its own, without listeners and admission. A call stays on the side where
// it began. The main loop knows every connection, and a lane those that have called it. Calls that go to
// different sides may begin in any order. A lane that falls behind pauses only the connections that it
// knows.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/env/side_loop.h"
#include "src/net/http/server.h"

namespace cairn::http {

// Puts TLS around the network of the Env. Called for each loop, but all on the main loop's thread.
using WrapNetwork = std::function<Result<std::unique_ptr<env::Network>>(const env::Env&)>;

struct ConnectionLoops {
  env::Loops* source = nullptr;  // only used during Create
  size_t count = 0;
  WrapNetwork wrap = nullptr;  // null: no TLS
  // By number; the first is not used. They outlive the server, but are stopped before it is destroyed.
  std::vector<env::Executor*> lanes = {};
};

class LoopServer : public Server {
 public:
  // Starts the loops, at least one. They end with the server. Fails if `wrap` does.
  static Result<std::unique_ptr<LoopServer>> Create(const ConnectionLoops& loops,
                                                    const Options& options);

  // The handlers have got what was in any loop's sockets at this time. Each call asks the loops
  // anew, so the result is about as old as the call before. Calls for lanes may still be queued.
  virtual env::Time ReadUntil() = 0;

  // ---- For Sites. The statistics and DestroyRetired of Server leave the lanes out.

  // The handler of this method may also run on the lanes, several at once.
  virtual void AllowOnLanes(const std::string& path) = 0;

  // Call these on `lane`. It may be one that the server does not have, and that gets no calls.
  //
  // Soon, `site`'s streams and small calls of such methods go to this lane, or no longer do. If it has
  // several, each connection keeps to one of them.
  virtual void Steer(env::Lane lane, const std::string& site, bool on) = 0;
  virtual void DestroyRetiredOn(env::Lane lane) = 0;
  virtual uint64_t RequestsOn(env::Lane lane) const = 0;
  virtual std::vector<MethodStats> MethodStatsOn(env::Lane lane) const = 0;
};

}  // namespace cairn::http

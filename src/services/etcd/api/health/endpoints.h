// The endpoints over plain HTTP: /health as etcd's clients know it, /livez and /readyz for
// Kubernetes, /version and /metrics.
//
//   /health    {"health":"true","reason":""}. 503 if an alarm is raised (?exclude=NOSPACE
//              ignores one), there is no leader, or this member cannot read or may not vote.
//              ?serializable=true requires neither a leader nor the vote.
//   /livez     serializable_read: this process works.
//   /readyz    data_corruption, serializable_read, linearizable_read, non_learner, may_vote:
//              this member can serve requests, and the next member may be stopped.
//
// /livez and /readyz accept ?verbose, ?exclude=check (repeatable) and one check as a sub-path.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/lifetime.h"
#include "src/cluster/version/version.h"
#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/replication/replica/replica.h"
#include "src/services/etcd/api/api_stats.h"
#include "src/services/etcd/api/health/metrics.h"
#include "src/services/etcd/api/health/probes.h"
#include "src/services/etcd/api/limits.h"
#include "src/services/etcd/api/this_member.h"
#include "src/store/alarm/alarms.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class Endpoints {
 public:
  using MakeMetrics = std::function<std::string(const frontend::MetricsText& more)>;

  // `monitored` tells about damage, and `metrics` makes the page of /metrics. Health checks are
  // counted in `stats`.
  Endpoints(env::Executor& executor, replica::Replica& replica, mvcc::Store& store,
            const alarm::Alarms& alarms, const ThisMember& member, const Monitored& monitored,
            const Limits& limits, ApiStats& stats, MakeMetrics metrics);
  Endpoints(const Endpoints&) = delete;
  Endpoints& operator=(const Endpoints&) = delete;

  // Registers the endpoints with a server. This object must outlive the server's use of it.
  // So must `front_page`, the HTML for GET /, if any.
  void Serve(http::Routes& server, std::string_view front_page = {});

 private:
  struct Run;
  // A check calls this with its result, immediately or later.
  using Outcome = absl::AnyInvocable<void(const Status&)>;
  struct Check {
    std::string_view name;
    void (Endpoints::*run)(Outcome done);
  };

  void Metrics(http::HttpCall call);
  void Health(const http::HttpRequest& request, http::HttpCall call);
  void AnswerHealth(const std::string& failure, http::HttpCall& call);
  // `path`: the endpoint's own path, "/livez" or "/readyz".
  void Checks(std::string_view path, const std::vector<Check>& checks,
              const http::HttpRequest& request, http::HttpCall call);
  void Step(const std::shared_ptr<Run>& run);

  void SerializableRead(Outcome done);
  void LinearizableRead(Outcome done);
  void DataCorruption(Outcome done);
  void NonLearner(Outcome done);
  void MayVote(Outcome done);

  bool Rejoining() const { return monitored_.damage && monitored_.damage().rejoining; }

  env::Executor& executor_;
  replica::Replica& replica_;
  mvcc::Store& store_;
  const alarm::Alarms& alarms_;
  const ThisMember& member_;
  const Monitored& monitored_;
  const env::Duration request_timeout_;
  ApiStats& stats_;
  const MakeMetrics metrics_;
  Lifetime lifetime_;
};

// Whether the request is GET or HEAD. Otherwise this answers it.
bool IsGet(const http::HttpRequest& request, http::HttpCall& call);

// Answers /health. An empty `failure`: all is well.
void ReplyHealth(const std::string& failure, http::HttpCall& call, std::string_view warning = {});

// Serves the same endpoints for a witness, or for a process that is not a member yet. It is always
// alive. Any other request finds its connection closed, as if nothing listened here, so that
// clients try another member.
void ServeProbes(http::Server& server, const Probes& probes);

}  // namespace cairn::etcd

// /metrics: the page is built on request from plain counters that the components keep. Names,
// labels and types are etcd's, so that its dashboards and alerts work. A metric of etcd's is left
// out if we have no true value for it.
#pragma once

#include <cstdint>
#include <functional>
#include <string>
#include <vector>

#include "src/cluster/version/version.h"
#include "src/net/transport/transport.h"
#include "src/replication/wal/wal.h"
#include "src/services/etcd/api/api_stats.h"
#include "src/services/etcd/api/parts.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/frontend/quota.h"

namespace cairn::etcd {

// Known damage of this member, and the progress of the scrubber that looks for more.
struct Damage {
  bool store = false;
  uint64_t entries_lost = 0;
  // It may have lost its promises, and waits for a leader to readmit it.
  bool rejoining = false;
  uint64_t scrub_rounds = 0, scrub_bytes = 0, scrub_damages = 0;
  uint64_t states_hashed = 0;  // for comparison with the other members
};

// What only /metrics and the health checks show. The functions may be empty.
struct Monitored {
  version::Range speaks = {};
  std::function<wal::Stats()> wal = {};
  std::function<DurationHistogram()> syncs = {};  // of the log
  std::function<std::vector<transport::PeerStats>()> peers = {};
  std::function<Damage()> damage = {};
  // Collects the figures of other services and loops, which end the page. It may answer at once.
  std::function<void(std::function<void(const frontend::MetricsText& more)> done)> more = {};
};

// The whole page in the Prometheus text format. A named store shows nothing that it shares with
// the others.
std::string MetricsPage(const Parts& parts, const Monitored& monitored, const ThisMember& member,
                        const frontend::Quota& quota, const ApiStats& stats,
                        const frontend::MetricsText& more);
// The page of a process without data.
std::string MetricsPage(version::Range speaks, bool has_leader);

}  // namespace cairn::etcd

#include "src/services/etcd/api/health/metrics.h"

#include <algorithm>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/log.h"
#include "src/services/etcd/api/version.h"
#include "src/services/frontend/metrics_text.h"
#include "src/services/frontend/process_stats.h"

namespace cairn::etcd {
namespace {

// The names that Go's gRPC uses, indexed by code.
constexpr std::array<std::string_view, 17> kCodeNames = {
    "OK",       "Canceled",       "Unknown",          "InvalidArgument",   "DeadlineExceeded",
    "NotFound", "AlreadyExists",  "PermissionDenied", "ResourceExhausted", "FailedPrecondition",
    "Aborted",  "OutOfRange",     "Unimplemented",    "Internal",          "Unavailable",
    "DataLoss", "Unauthenticated"};

using Page = frontend::MetricsText;
using Labels = frontend::MetricsText::Labels;

double Number(uint64_t v) { return static_cast<double>(v); }
double Number(int64_t v) { return static_cast<double>(v); }
double Number(bool v) { return v ? 1 : 0; }

void AddProgram(version::Range speaks, Page* page) {
  page->Gauge("cairn_build_info",
              "The program's version, and the versions of the cluster's formats that it supports",
              1,
              {{"formats", version::ToString(speaks)}, {"version", std::string(kProgramVersion)}});
  page->Gauge("etcd_server_version", "The etcd version whose API is served", 1,
              {{"server_version", std::string(kServerVersion)}});
}

void AddServer(const Parts& parts, const ThisMember& member, const frontend::Quota& quota,
               const ApiStats& stats, Page* page) {
  const replica::Stats replica = parts.replica.stats();
  page->Gauge("etcd_server_has_leader", "1: a leader is known", Number(member.has_leader()));
  page->Gauge("etcd_server_is_leader", "1: this member leads", Number(member.leads()));
  page->Gauge("etcd_server_is_learner", "1: this member is a learner", Number(member.is_learner()));
  page->Gauge("cairn_raft_term", "The current term", Number(parts.replica.term().value));
  if (replica.data_copies) {
    page->Gauge("cairn_data_copies",
                "Replicas that receive new writes, as far as this member knows",
                *replica.data_copies);
  }
  page->Counter("cairn_one_copy_seconds_total",
                "Time in which this leader had only a witness, and no second replica",
                std::chrono::duration<double>(replica.one_copy_time).count());
  page->Counter("etcd_server_leader_changes_seen_total", "Changes of the leader seen here",
                Number(replica.leader_changes));
  page->Gauge("etcd_server_proposals_committed_total", "Index of the last entry committed",
              Number(replica.proposals_committed));
  page->Gauge("etcd_server_proposals_applied_total", "Index of the last entry applied",
              Number(replica.proposals_applied));
  page->Gauge("etcd_server_proposals_pending", "Writes accepted but not answered yet",
              Number(replica.proposals_pending));
  page->Counter("etcd_server_proposals_failed_total", "Writes that Raft refused or gave up on",
                Number(replica.proposals_failed));
  page->Counter("etcd_server_heartbeat_send_failures_total",
                "Heartbeats that were dropped: not connected, or too many unsent",
                Number(replica.heartbeat_send_failures));
  page->Counter("cairn_throttled_seconds_total",
                "Time that writes or reads were held back for a quieter store",
                std::chrono::duration<double>(replica.paced_time).count());
  page->Counter("etcd_server_slow_apply_total", "Applies that took too long",
                Number(replica.slow_applies));
  page->Counter("etcd_server_slow_read_indexes_total",
                "Read rounds retried after an election timeout", Number(replica.slow_reads));
  page->Counter("etcd_server_read_indexes_failed_total",
                "Linearizable reads that timed out, and read rounds that Raft dropped",
                Number(replica.reads_failed));
  page->Counter("etcd_server_health_success", "Checks of /health that succeeded",
                Number(stats.health_success));
  page->Counter("etcd_server_health_failures", "Checks of /health that failed",
                Number(stats.health_failures));
  page->Gauge("etcd_debugging_auth_revision", "Rises with each change of users and roles",
              Number(parts.directory.revision()));
  page->Gauge("etcd_server_quota_backend_bytes", "The space quota", Number(quota.limit()));
  for (const alarm::Alarm& alarm : parts.alarms.Get(alarm::Type::kNone)) {
    page->Gauge(
        "etcd_debugging_server_alarms", "1: the member's alarm is raised", 1,
        {{"alarm_type", alarm::Name(alarm.type)}, {"server_id", log::Hex(alarm.member.value)}});
  }
  page->Gauge("etcd_server_id", "This member's id", 1, {{"server_id", log::Hex(parts.self.value)}});
  page->Gauge("etcd_cluster_version", "The etcd version whose API all members serve", 1,
              {{"cluster_version", std::string(kClusterApiVersion.substr(0, 3))}});
}

void AddDisk(const Parts& parts, const Monitored& monitored, const ApiStats& stats, Page* page) {
  page->Histogram("etcd_disk_backend_commit_duration_seconds",
                  "Time for which each flush of the store may have kept writes waiting",
                  stats.flush_wait);
  page->Histogram("cairn_store_flush_duration_seconds",
                  "Time of each flush of the store, which runs in the background", stats.flush);
  page->Gauge("etcd_disk_defrag_inflight", "Always 0: there is nothing to defragment", 0);
  page->Gauge("cairn_log_first_index", "Index of the oldest entry that the log still holds",
              Number(parts.replica.status().first_index.value));
  if (monitored.syncs) {
    page->Histogram("etcd_disk_wal_fsync_duration_seconds", "Time of each sync of the log",
                    monitored.syncs());
  }
  if (monitored.wal) {
    const wal::Stats wal = monitored.wal();
    page->Gauge("etcd_disk_wal_write_bytes_total", "Bytes written to the log",
                Number(wal.bytes_written));
    page->Gauge("cairn_log_bytes", "Size of the log on the disk", Number(wal.retained_bytes));
  }
  if (!monitored.damage) return;
  const Damage damage = monitored.damage();
  page->Gauge("cairn_store_damaged", "The state is damaged and being fetched from another member",
              Number(damage.store));
  page->Gauge("cairn_log_entries_lost", "Entries in the log whose data is damaged",
              Number(damage.entries_lost));
  page->Gauge(
      "cairn_pleading",
      "1: this member is new or has lost its log, and may not vote until a leader admits it",
      Number(damage.rejoining));
  page->Counter("cairn_scrub_rounds_total",
                "Times that the scrub has read the store's state and log",
                Number(damage.scrub_rounds));
  page->Counter("cairn_scrub_bytes_total", "Approximate number of bytes checked on the disk",
                Number(damage.scrub_bytes));
  page->Counter("cairn_scrub_damages_total", "Damaged places that scrubs have found",
                Number(damage.scrub_damages));
  page->Counter("cairn_states_hashed_total",
                "Times that this member hashed its state, to compare it with the other members",
                Number(damage.states_hashed));
}

void AddStore(const Parts& parts, const ApiStats& stats, Page* page) {
  const mvcc::StoreStats store = parts.store.stats();
  apply::Operations operations = stats.reads;
  operations += parts.applier.stats().operations;
  for (const std::string prefix : {"etcd_mvcc_", "etcd_debugging_mvcc_"}) {
    page->Counter(prefix + "put_total", "Puts, including those in transactions",
                  Number(operations.puts));
    page->Counter(prefix + "delete_total", "Deletes, including those in transactions",
                  Number(operations.deletes));
    page->Counter(prefix + "range_total", "Ranges, including those in transactions and conditions",
                  Number(operations.ranges));
    page->Counter(prefix + "txn_total", "Requests of more than one operation",
                  Number(operations.txns));
    page->Gauge(prefix + "db_total_size_in_bytes", "Size of the data, on disk and not flushed yet",
                Number(frontend::DataBytes(store)));
  }
  page->Gauge("etcd_mvcc_db_total_size_in_use_in_bytes",
              "The same as etcd_mvcc_db_total_size_in_bytes", Number(frontend::DataBytes(store)));
  const mvcc::WatchStats watch = parts.watch_hub.stats();
  page->Gauge("etcd_debugging_mvcc_watch_stream_total", "Watch streams", Number(watch.streams));
  page->Gauge("etcd_debugging_mvcc_watcher_total", "Watches", Number(watch.watches));
  page->Gauge("etcd_debugging_mvcc_slow_watcher_total", "Watches that have events to catch up on",
              Number(watch.behind));
  page->Counter("etcd_debugging_mvcc_events_total", "Events sent to watches", Number(watch.events));
  page->Gauge("etcd_debugging_mvcc_keys_total", "Live keys in this member's replica",
              Number(store.keys));
  page->Gauge("etcd_debugging_mvcc_current_revision", "The store's revision",
              Number(store.revision));
  page->Gauge("etcd_debugging_mvcc_compact_revision", "The revision compacted to",
              Number(store.compacted_revision));
  page->Histogram("etcd_mvcc_hash_duration_seconds", "Time of each Hash", stats.hash);
  page->Histogram("etcd_mvcc_hash_rev_duration_seconds", "Time of each HashKV",
                  stats.hash_revision);
  page->Gauge("etcd_debugging_mvcc_total_put_size_in_bytes", "Keys and values put",
              Number(operations.put_bytes));
}

void AddLeases(const lease::Lessor& lessor, const lease::Keeper& keeper, Page* page) {
  const lease::LessorStats& leases = lessor.stats();
  const lease::KeeperStats& kept = keeper.stats();
  page->Counter("etcd_debugging_lease_granted_total", "Leases granted", Number(leases.granted));
  page->Counter("etcd_debugging_lease_revoked_total", "Leases revoked or expired",
                Number(leases.removed));
  page->Counter("etcd_debugging_lease_renewed_total",
                "Keep-alives answered by this member as leader", Number(kept.renewed));
  page->Counter("etcd_debugging_server_lease_expired_total",
                "Leases that this member has expired as leader", Number(kept.expired));
  page->PowersOfTwo("etcd_debugging_lease_ttl_total", "TTLs granted, in seconds", leases.ttls,
                    leases.ttl_sum);
  page->Counter("cairn_lease_checkpointed_total", "Checkpoints of leases made as leader",
                Number(kept.checkpointed));
  page->Gauge("cairn_leases", "Live leases", Number(uint64_t{lessor.count()}));
}

void AddNetwork(const Parts& parts, const Monitored& monitored, Page* page) {
  const http::ServerStats server = parts.server.stats();
  page->Counter("etcd_network_client_grpc_received_bytes_total", "Bytes received from clients",
                Number(server.bytes_received));
  page->Counter("etcd_network_client_grpc_sent_bytes_total", "Bytes sent to clients",
                Number(server.bytes_sent));
  if (!monitored.peers) return;
  const std::vector<transport::PeerStats> peers = monitored.peers();
  const std::string self = log::Hex(parts.self.value);
  for (const transport::PeerStats& peer : peers) {
    page->Gauge("etcd_network_active_peers", "1: connected to the peer", Number(peer.connected),
                {{"Local", self}, {"Remote", log::Hex(peer.peer.value)}});
  }
  for (const transport::PeerStats& peer : peers) {
    page->Counter("etcd_network_peer_sent_bytes_total", "Bytes sent to the peer",
                  Number(peer.bytes_sent), {{"To", log::Hex(peer.peer.value)}});
  }
  for (const transport::PeerStats& peer : peers) {
    page->Counter("etcd_network_peer_received_bytes_total", "Bytes received from the peer",
                  Number(peer.bytes_received), {{"From", log::Hex(peer.peer.value)}});
  }
  for (const transport::PeerStats& peer : peers) {
    page->Counter("etcd_network_peer_sent_failures_total",
                  "Messages to the peer that were dropped: not connected, or too many unsent",
                  Number(peer.frames_dropped), {{"To", log::Hex(peer.peer.value)}});
  }
  for (const transport::PeerStats& peer : peers) {
    page->Histogram("etcd_network_peer_round_trip_time_seconds", "Round trips to the peer",
                    peer.round_trips, {{"To", log::Hex(peer.peer.value)}});
  }
}

// The methods of the API that stream in one direction only. All other streams are bidirectional.
constexpr std::array<std::string_view, 4> kServerStreams = {
    "/etcdserverpb.KV/RangeStream", "/etcdserverpb.Maintenance/Snapshot",
    "/v3electionpb.Election/Observe", "/grpc.health.v1.Health/Watch"};

std::string_view TypeOf(const http::MethodStats& method) {
  if (!method.stream) return "unary";
  const bool one_way =
      std::find(kServerStreams.begin(), kServerStreams.end(), method.path) != kServerStreams.end();
  return one_way ? "server_stream" : "bidi_stream";
}

Labels MethodLabels(const http::MethodStats& method) {
  // For example "/etcdserverpb.KV/Put".
  const std::string_view path = std::string_view(method.path).substr(1);
  const size_t slash = path.find('/');
  return {
      {"grpc_method", std::string(slash == std::string_view::npos ? "" : path.substr(slash + 1))},
      {"grpc_service", std::string(path.substr(0, slash))},
      {"grpc_type", std::string(TypeOf(method))}};
}

void AddGrpc(const std::vector<http::MethodStats>& methods, Page* page) {
  for (const http::MethodStats& m : methods) {
    page->Counter("grpc_server_started_total", "Calls begun", Number(m.started), MethodLabels(m));
  }
  for (const http::MethodStats& m : methods) {
    for (size_t code = 0; code < kCodeNames.size(); ++code) {
      Labels labels = MethodLabels(m);
      labels.insert(labels.begin(), {"grpc_code", std::string(kCodeNames[code])});
      page->Counter("grpc_server_handled_total", "Calls finished, by code", Number(m.handled[code]),
                    labels);
    }
  }
  for (const http::MethodStats& m : methods) {
    page->Counter("grpc_server_msg_received_total", "Messages received",
                  Number(m.messages_received), MethodLabels(m));
  }
  for (const http::MethodStats& m : methods) {
    page->Counter("grpc_server_msg_sent_total", "Messages sent", Number(m.messages_sent),
                  MethodLabels(m));
  }
  for (const http::MethodStats& m : methods) {
    page->Histogram("grpc_server_handling_seconds", "Time from a call's headers to its status",
                    m.handling, MethodLabels(m));
  }
}

}  // namespace

std::string MetricsPage(const Parts& parts, const Monitored& monitored, const ThisMember& member,
                        const frontend::Quota& quota, const ApiStats& stats,
                        const frontend::MetricsText& more) {
  Page page;
  AddProgram(monitored.speaks, &page);
  AddServer(parts, member, quota, stats, &page);
  AddDisk(parts, monitored, stats, &page);
  AddStore(parts, stats, &page);
  AddLeases(parts.lessor, parts.keeper, &page);
  if (!parts.store_name.empty()) return page.Text();
  AddNetwork(parts, monitored, &page);
  AddGrpc(parts.server.method_stats(), &page);
  frontend::AddProcessMetrics(&page);
  page.Add(more);
  return page.Text();
}

std::string MetricsPage(version::Range speaks, bool has_leader) {
  Page page;
  AddProgram(speaks, &page);
  page.Gauge("etcd_server_has_leader", "1: a leader is known", Number(has_leader));
  page.Gauge("etcd_server_is_leader", "1: this member leads", 0);
  frontend::AddProcessMetrics(&page);
  return page.Text();
}

}  // namespace cairn::etcd

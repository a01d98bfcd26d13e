#include "src/operations/status/status_source.h"

#include <algorithm>
#include <utility>

#include "src/cluster/member/data_copies.h"
#include "src/cluster/monitor/background.h"
#include "src/cluster/monitor/promises.h"
#include "src/cluster/monitor/service_rows.h"
#include "src/cluster/monitor/words.h"
#include "src/services/etcd/api/version.h"
#include "src/services/frontend/quota.h"

namespace cairn::status {
namespace {

// 0: none. The flag limits each shard, but not their sum.
int64_t QuotaOf(const placement::StoreRecord& record, const router::EtcdFrontEnd& clients) {
  const bool sharded = record.kind == placement::kShardedKind;
  return std::max<int64_t>(sharded ? record.quota_bytes : clients.QuotaOf(record.group), 0);
}

constexpr env::Duration kLoopTimeout = env::milliseconds(200);

std::string DamageOf(const member::GroupMember& group) {
  if (!group.damage().ok()) return monitor::Printable(group.damage().message());
  const size_t lost = group.lost_entries().size();
  return lost == 0 ? "" : "its log has lost " + monitor::Counted(lost, "entry", "entries");
}

void DescribeCopy(member::StoreCopy& group, const router::EtcdFrontEnd& clients,
                  cairnpb::Vitals::Copy* copy) {
  const replica::Replica& replica = group.replica();
  const mvcc::StoreStats store = group.store().stats();
  copy->set_term(replica.term().value);
  copy->set_leader(replica.leader().value);
  copy->set_ready(group.serves() && !clients.CatchesUp(group.id()));
  copy->set_failure(monitor::Printable(replica.health().message()));
  copy->set_applied_index(group.store().applied().index.value);
  copy->set_revision(store.revision);
  copy->set_keys(store.keys);
  copy->set_data_bytes(frontend::DataBytes(store));
  for (const alarm::Alarm& alarm : group.alarms().Get(alarm::Type::kNone)) {
    if (alarm.type == alarm::Type::kFenced) continue;  // the report has the site's role instead
    const std::string name = alarm::Name(alarm.type);
    if (std::ranges::count(copy->alarms(), name) == 0) copy->add_alarms(name);
  }
}

void AddDamageOfCopies(member::HostView& view, frontend::MetricsText* page) {
  for (const auto& [id, record] : view.stores().all()) {
    member::StoreCopy* const copy = view.LaneOf(id) == view.lane() ? view.Find(id) : nullptr;
    if (copy == nullptr) continue;
    page->Gauge("cairn_copy_damaged", "1: this replica's state, or an entry of its log, is damaged",
                DamageOf(member::GroupMember::Of(*copy)).empty() ? 0 : 1, {{"store", record.name}});
  }
}

void AddStores(const placement::StoreMap& stores, const router::EtcdFrontEnd& clients,
               monitor::Observation* seen) {
  for (const auto& [id, record] : stores.all()) {
    seen->stores.push_back({id,
                            record.name,
                            record.kind,
                            record.wanted.members,
                            {},
                            record.wanted.witness,
                            record.moving()});
    seen->stores.back().balanced = record.balanced;
    seen->stores.back().quota_bytes = QuotaOf(record, clients);
    seen->stores.back().owner = record.owner;
    seen->stores.back().port = record.port;
    for (const NodeId holder : record.holders) {
      if (!record.wanted.Has(holder)) seen->stores.back().leaving.push_back(holder);
    }
  }
}

}  // namespace

StatusSource::StatusSource(member::Host& host, const operations::RunningServices& services,
                           const operations::ClientPort& port, const config::Config& config,
                           const backup::BackupTimes& backups)
    : host_(host),
      services_(services),
      port_(port),
      config_(config),
      backups_(backups),
      vitals_(host.views().size()),
      metrics_(host.views().size()) {
  for (member::HostView* const view : host.views()) {
    if (view != &host) vitals_[view->lane()] = DescribeLoop(*view);
  }
}

template <class T>
env::Future<> StatusSource::AskLoops(const std::function<T(member::HostView&)>& reader,
                                     std::vector<T>* last) {
  // Figures that come after the deadline still count for the next report.
  const auto tell = [this, reader, last](member::HostView& view) {
    auto keep = [last, lane = view.lane(), figures = reader(view)]() mutable {
      (*last)[lane] = std::move(figures);
    };
    env::Dispatch(view.executor(), host_.executor(), std::move(keep));
    return env::Nothing();
  };
  env::Future<> asked;
  host_.AskAll<env::Nothing>(host_.executor().Now() + kLoopTimeout, tell,
                             [done = asked.Setter()](const auto&) { done(); });
  return asked;
}

env::Routine<> StatusSource::Refresh() {
  const auto describe = [this](member::HostView& view) {
    return &view != &host_ ? DescribeLoop(view) : cairnpb::Vitals();
  };
  const env::Future<> described = AskLoops<cairnpb::Vitals>(describe, &vitals_);
  const env::Future<> counted;
  port_.front_end().http().RefreshStats(host_.executor().Now() + kLoopTimeout, counted.Setter());
  co_await described;
  co_await counted;
}

env::Routine<frontend::MetricsText> StatusSource::GatherMetrics() {
  const auto measure = [this](member::HostView& view) {
    frontend::MetricsText own;
    port_.front_end().On(view.lane()).AddMetrics(&own);
    AddDamageOfCopies(view, &own);
    for (const frontend::Running* const service : services_.On(view)) service->AddMetrics(&own);
    return own;
  };
  const env::Future<> measured = AskLoops<frontend::MetricsText>(measure, &metrics_);
  co_await Refresh();
  co_await measured;
  frontend::MetricsText page;
  for (const frontend::MetricsText& part : metrics_) page.Add(part);
  co_return page;
}

cairnpb::Vitals StatusSource::DescribeLoop(member::HostView& view) const {
  cairnpb::Vitals vitals;
  for (const frontend::Running* const service : services_.On(view)) service->Describe(&vitals);
  if (const auto copies = member::FewestCopies(view)) vitals.set_data_copies(*copies);
  const router::EtcdFrontEnd& clients = port_.front_end().On(view.lane());
  for (const auto& [id, record] : view.stores().all()) {
    if (view.LaneOf(id) != view.lane()) continue;
    member::StoreCopy* const group = view.Find(id);
    const Status failure = view.StatusOf(id).failure;
    if (group == nullptr && failure.ok()) continue;
    cairnpb::Vitals::Copy* const copy = vitals.add_copies();
    copy->set_group(id.value);
    copy->set_failure(monitor::Printable(failure.message()));
    const bool sharded = record.kind == placement::kShardedKind;
    copy->set_quota_bytes(QuotaOf(record, clients));
    if (group != nullptr) DescribeCopy(*group, clients, copy);
    if (record.is_shard() || (!sharded && !placement::HasEtcdApi(record.kind))) continue;
    if (group != nullptr) copy->set_users(group->directory().enabled());
    for (const std::string& url : port_.ClientUrlsOf(record.name))
      copy->add_client_urls(monitor::Printable(url));
  }
  return vitals;
}

cairnpb::Vitals StatusSource::OfServicesAndCopies() const {
  cairnpb::Vitals sum = DescribeLoop(host_);
  for (const cairnpb::Vitals& part : vitals_) monitor::AddVitals(part, &sum);
  return sum;
}

void StatusSource::DescribeFirstGroup(const raft::NodeStatus& node, cairnpb::Vitals* vitals) const {
  member::GroupMember& group = host_.group();
  vitals->set_term(node.term.value);
  vitals->set_leader(group.replica().leader().value);
  vitals->set_last_index(node.last_index.value);
  vitals->set_commit_index(node.commit_index.value);
  vitals->set_applied_index(node.applied_index.value);
  for (const raft::PeerStatus& peer : node.peers) {
    cairnpb::Vitals::Follower* follower = vitals->add_followers();
    follower->set_id(peer.id.value);
    follower->set_match_index(peer.match.value);
  }
  vitals->set_quota_bytes(std::max<int64_t>(port_.front_end().QuotaOf(kFirstGroup), 0));
  vitals->set_stopped(monitor::Printable(group.replica().stopped().message()));
  vitals->set_damage(DamageOf(group));
  vitals->set_rejoining(group.rejoining());
}

monitor::Observation StatusSource::Observe() const {
  member::GroupMember& group = host_.group();
  const raft::NodeStatus node = group.replica().status();
  const mvcc::StoreStats store = group.store().stats();
  monitor::Observation seen;
  seen.now = host_.executor().Now();
  seen.unix_ms = host_.executor().UnixNanos() / 1'000'000;
  seen.cluster = group.cluster().id();
  seen.self = node.id;
  cairnpb::Vitals& vitals = seen.vitals = OfServicesAndCopies();
  vitals.set_name(monitor::Printable(host_.options().name));
  vitals.set_version(std::string(etcd::kProgramVersion));
  vitals.set_known_promises(static_cast<uint32_t>(monitor::PromiseRules().size()));
  vitals.set_uptime_seconds((seen.now - began_) / env::seconds(1));
  vitals.set_data_bytes(frontend::DataBytes(store));
  vitals.set_log_bytes(host_.log_stats().retained_bytes);
  vitals.mutable_work()->set_seconds(std::chrono::duration<double>(seen.now - began_).count());
  *vitals.mutable_backups() = backups_.times();
  DescribeFirstGroup(node, &vitals);
  monitor::AddBackground(host_.board().Reports(), &vitals);
  port_.Describe(&vitals);
  seen.members = group.cluster().Members();
  seen.listed = config_.initial_cluster;
  seen.voters = node.conf.voters;
  seen.voters_outgoing = node.conf.voters_outgoing;
  for (const transport::PeerStats& peer : host_.peer_stats()) {
    seen.links.push_back(
        {peer.peer, std::nullopt, peer.round_trip, peer.last_error, host_.IsBridged(peer.peer)});
    if (peer.connected) seen.links.back().connected_since = peer.connected_since;
  }
  for (const alarm::Alarm& alarm : group.alarms().Get(alarm::Type::kNone)) {
    if (alarm.type != alarm::Type::kFenced)
      seen.alarms.push_back({alarm::Name(alarm.type), alarm.member});
  }
  seen.format_version = group.versions().agreed().value;
  seen.revision = store.revision;
  seen.keys = store.keys;
  seen.leases = group.lessor().count();
  seen.users = group.directory().enabled();
  AddStores(host_.stores(), port_.front_end(), &seen);
  return seen;
}

}  // namespace cairn::status

#include "src/program/admin/status_source.h"

#include <algorithm>

#include "src/cluster/member/data_copies.h"
#include "src/cluster/monitor/words.h"
#include "src/services/common/quota.h"
#include "src/services/etcd/api/version.h"

namespace cairn::admin {
namespace {

std::string DamageOf(const member::GroupMember& group) {
  if (!group.damage().ok()) return monitor::Printable(group.damage().message());
  const size_t lost = group.lost_entries().size();
  return lost == 0 ? "" : "its log has lost " + monitor::Counted(lost, "entry", "entries");
}

cairnpb::Vitals VitalsOf(const StatusSource& source, const raft::NodeStatus& node,
                         const mvcc::StoreStats& store) {
  member::GroupMember& group = source.host.group();
  cairnpb::Vitals vitals;
  vitals.set_name(monitor::Printable(source.name));
  vitals.set_version(std::string(etcd::kProgramVersion));
  vitals.set_uptime_seconds((source.executor.Now() - source.began) / env::seconds(1));
  vitals.set_term(node.term.value);
  vitals.set_leader(group.replica().leader().value);
  vitals.set_last_index(node.last_index.value);
  vitals.set_commit_index(node.commit_index.value);
  vitals.set_applied_index(node.applied_index.value);
  for (const raft::PeerStatus& peer : node.peers) {
    cairnpb::Vitals::Follower* follower = vitals.add_followers();
    follower->set_id(peer.id.value);
    follower->set_match_index(peer.match.value);
  }
  vitals.set_data_bytes(frontend::DataBytes(store));
  vitals.set_quota_bytes(std::max<int64_t>(source.port.front_end().QuotaOf(kFirstGroup), 0));
  vitals.set_log_bytes(source.host.wal().stats().retained_bytes);
  vitals.set_stopped(monitor::Printable(group.replica().stopped().message()));
  vitals.set_damage(DamageOf(group));
  if (const auto copies = member::FewestCopies(source.host)) vitals.set_data_copies(*copies);
  vitals.set_rejoining(group.rejoining());
  vitals.mutable_work()->set_seconds(
      std::chrono::duration<double>(source.executor.Now() - source.began).count());
  *vitals.mutable_machine() = source.lookout.machine();
  *vitals.mutable_backups() = source.backups.times();
  for (const auto& service : source.services) service->Describe(&vitals);
  source.port.Describe(&vitals);
  return vitals;
}

void DescribeCopy(const StatusSource& source, member::GroupMember& group,
                  cairnpb::Vitals::Copy* copy) {
  const replica::Replica& replica = group.replica();
  const mvcc::StoreStats store = group.store().stats();
  copy->set_term(replica.term().value);
  copy->set_leader(replica.leader().value);
  copy->set_ready(group.serves() && !source.port.front_end().CatchesUp(group.id()));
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

void AddStores(const StatusSource& source, monitor::Observation* seen) {
  for (const auto& [id, record] : source.host.stores().all()) {
    seen->stores.push_back({id,
                            record.name,
                            record.kind,
                            record.wanted.members,
                            {},
                            record.wanted.witness,
                            record.moving()});
    seen->stores.back().balanced = record.balanced;
    seen->stores.back().owner = record.owner;
    for (const NodeId holder : record.holders) {
      if (!record.wanted.Has(holder)) seen->stores.back().leaving.push_back(holder);
    }
    member::GroupMember* const group = source.host.Find(id);
    const Status failure = source.host.StatusOf(id).failure;
    if (group == nullptr && failure.ok()) continue;
    cairnpb::Vitals::Copy* const copy = seen->vitals.add_copies();
    copy->set_group(id.value);
    copy->set_failure(monitor::Printable(failure.message()));
    // The flag limits each shard, but not their sum.
    const bool sharded = record.kind == placement::kShardedKind;
    copy->set_quota_bytes(
        std::max<int64_t>(sharded ? record.quota_bytes : source.port.front_end().QuotaOf(id), 0));
    if (group != nullptr) DescribeCopy(source, *group, copy);
    if (record.is_shard() || (!sharded && !placement::HasEtcdApi(record.kind))) continue;
    if (group != nullptr) copy->set_users(group->directory().enabled());
    for (const std::string& url : source.port.ClientUrlsOf(record.name))
      copy->add_client_urls(monitor::Printable(url));
  }
}

}  // namespace

monitor::Observation StatusSource::operator()() const {
  member::GroupMember& group = host.group();
  const raft::NodeStatus node = group.replica().status();
  const mvcc::StoreStats store = group.store().stats();
  monitor::Observation seen;
  seen.now = executor.Now();
  seen.unix_ms = executor.UnixNanos() / 1'000'000;
  seen.cluster = group.cluster().id();
  seen.self = node.id;
  seen.vitals = VitalsOf(*this, node, store);
  seen.members = group.cluster().Members();
  seen.listed = config.initial_cluster;
  seen.voters = node.conf.voters;
  seen.voters_outgoing = node.conf.voters_outgoing;
  for (const transport::PeerStats& peer : host.transport().stats()) {
    seen.links.push_back(
        {peer.peer, std::nullopt, peer.round_trip, peer.last_error, host.IsBridged(peer.peer)});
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
  AddStores(*this, &seen);
  return seen;
}

}  // namespace cairn::admin

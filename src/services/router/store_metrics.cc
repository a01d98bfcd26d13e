#include "src/services/router/store_metrics.h"

#include <vector>

#include "src/services/frontend/quota.h"

namespace cairn::router {
namespace {

size_t WatchesOf(member::StoreCopy& copy) {
  const bool has_keys = placement::HasEtcdApi(copy.kind()) ||
                        copy.kind() == placement::kShardedKind || copy.record().is_shard();
  return has_keys ? member::KeyStoreCopy::Of(copy).watch_hub().stats().watches : 0;
}

}  // namespace

void AddStoreMetrics(member::HostView& host, const std::function<int64_t(GroupId)>& quota_of,
                     frontend::MetricsText* page) {
  if (&host == &host.first()) {
    page->Gauge("cairn_stores", "Named stores in the cluster",
                static_cast<double>(host.stores().all().size()));
  }
  struct Copy {
    member::StoreCopy& group;
    mvcc::StoreStats store;
  };
  std::vector<Copy> copies;
  for (const auto& [id, record] : host.stores().all()) {
    if (host.LaneOf(id) != host.lane()) continue;
    if (host.StatusOf(id).stage == member::CopyStatus::Stage::kNone) continue;
    member::StoreCopy* const group = host.Find(id);
    page->Gauge("cairn_copy_serves", "1: this member's replica of the store serves requests",
                group != nullptr && group->serves() ? 1 : 0, {{"store", record.name}});
    if (group != nullptr) copies.push_back({*group, group->store().stats()});
  }
  const auto add = [&](const char* name, const char* help, auto value) {
    for (const Copy& copy : copies)
      page->Gauge(name, help, static_cast<double>(value(copy)), {{"store", copy.group.name()}});
  };
  const NodeId self = host.self();
  add("cairn_copy_has_leader", "1: a leader of the store is known",
      [](const Copy& c) { return c.group.replica().leader() != kNobody; });
  add("cairn_copy_is_leader", "1: this member leads the store",
      [self](const Copy& c) { return c.group.replica().leader() == self; });
  add("cairn_copy_applied_index", "Index of the last entry applied",
      [](const Copy& c) { return c.group.store().applied().index.value; });
  for (const Copy& c : copies) {
    page->Counter("cairn_copy_commands_total", "Commands applied; an entry may have several",
                  static_cast<double>(c.group.applier().stats().commands),
                  {{"store", c.group.name()}});
  }
  add("cairn_copy_revision", "The store's revision",
      [](const Copy& c) { return c.store.revision; });
  add("cairn_copy_keys", "Live keys in this member's replica",
      [](const Copy& c) { return c.store.keys; });
  add("cairn_copy_data_bytes", "Size of this replica's data",
      [](const Copy& c) { return frontend::DataBytes(c.store); });
  add("cairn_copy_quota_bytes", "The store's space quota; negative: no limit",
      [&](const Copy& c) { return quota_of(c.group.id()); });
  // FENCED is no trouble: each store of a healthy standby has it. cairn_site_role tells of it.
  add("cairn_copy_alarms", "Alarms that are raised", [](const Copy& c) {
    return c.group.alarms().Get(alarm::Type::kNone).size() -
           c.group.alarms().Get(alarm::Type::kFenced).size();
  });
  add("cairn_copy_watches", "Watches that this replica serves",
      [](const Copy& c) { return WatchesOf(c.group); });
}

}  // namespace cairn::router

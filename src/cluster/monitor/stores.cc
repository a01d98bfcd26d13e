#include "src/cluster/monitor/stores.h"

#include <algorithm>

#include "src/base/log.h"
#include "src/cluster/monitor/shards.h"
#include "src/cluster/monitor/store_ports.h"

namespace cairn::monitor {
namespace {

using cairnpb::Store;
using Told = cairnpb::Vitals::Copy;

class StoreSurvey {
 public:
  StoreSurvey(const Observation::Store& record, const std::map<NodeId, Holder>& members, Store* to)
      : record_(record), members_(members), to_(*to) {}

  void Describe() {
    to_.set_name(record_.name);
    to_.set_kind(record_.kind);
    to_.set_id(record_.group.value);
    to_.set_moving(record_.moving);
    to_.set_balanced(record_.balanced);
    for (const NodeId id : record_.wanted) AddCopy(id, Store::Copy::FOLLOWER);
    for (const NodeId id : record_.leaving) AddCopy(id, Store::Copy::LEAVING);
    if (record_.witness != kNobody) AddCopy(record_.witness, Store::Copy::WITNESS);
    if (Store::Copy* const leader = FindLeader()) {
      leader->set_state(Store::Copy::LEADER);
      to_.set_leader(leader->member());
    }
    if (newest_ != nullptr) {
      to_.set_revision(newest_->revision());
      to_.set_keys(newest_->keys());
      to_.set_data_bytes(newest_->data_bytes());
      *to_.mutable_alarms() = newest_->alarms();
    }
    const int64_t quota = newest_ != nullptr ? newest_->quota_bytes() : record_.quota_bytes;
    if (quota > 0) to_.set_quota_bytes(quota);
    std::sort(to_.mutable_copies()->pointer_begin(), to_.mutable_copies()->pointer_end(),
              [](const Store::Copy* a, const Store::Copy* b) { return a->member() < b->member(); });
    to_.set_state(State());
  }

 private:
  // `role`: its state if all is well.
  void AddCopy(NodeId id, Store::Copy::State role) {
    Store::Copy& copy = *to_.add_copies();
    copy.set_leaves(role == Store::Copy::LEAVING);
    const auto member = members_.find(id);
    copy.set_member(member == members_.end() ? log::Hex(id.value) : member->second.name);
    if (member == members_.end() || !member->second.reached)
      return copy.set_state(Store::Copy::DOWN);
    const cairnpb::Vitals* const vitals = member->second.vitals;
    const Told* const told = vitals == nullptr ? nullptr : FindCopy(*vitals, record_.group);
    const bool stays = role == Store::Copy::FOLLOWER;
    // A member that has stopped never hears of a new copy, so it would be opening for ever.
    if (told == nullptr && vitals != nullptr && !vitals->stopped().empty()) {
      copy.set_reason(vitals->stopped());
      return copy.set_state(Store::Copy::FAILED);
    }
    if (told == nullptr) return copy.set_state(stays ? Store::Copy::OPENING : role);
    copy.set_reason(told->failure());
    if (!told->failure().empty()) return copy.set_state(Store::Copy::FAILED);
    copy.set_state(stays && !told->ready() ? Store::Copy::JOINING : role);
    copy.set_applied_index(told->applied_index());
    copy.set_data_bytes(told->data_bytes());
    if (vitals->loads().contains(told->group())) copy.set_load(vitals->loads().at(told->group()));
    *copy.mutable_client_urls() = told->client_urls();
    if (newest_ == nullptr || told->applied_index() > newest_->applied_index()) newest_ = told;
    if (told->has_users() && told->ready() && told->applied_index() >= users_index_) {
      to_.set_users(told->users());
      users_index_ = told->applied_index();
    }
    working_[id] = {told, &copy};
  }

  // The vitals of a new leader may be from before its election, so those of its followers count.
  Store::Copy* FindLeader() const {
    Store::Copy* found = nullptr;
    uint64_t term = 0;
    for (const auto& [id, each] : working_) {
      const auto named = working_.find(NodeId(each.told->leader()));
      if (named == working_.end() || each.told->term() <= term) continue;
      const bool knows_better = named->second.told->term() >= each.told->term();
      if (named->first != id && knows_better) continue;
      found = named->second.shown;
      term = each.told->term();
    }
    return found;
  }

  Store::State State() const {
    const auto has = [this](Store::Copy::State state) {
      return std::ranges::count(to_.copies(), state, &Store::Copy::state) > 0;
    };
    if (!to_.has_leader()) return Store::NO_LEADER;
    if (!to_.alarms().empty()) return Store::ALARM;
    if (has(Store::Copy::DOWN) || has(Store::Copy::FAILED)) return Store::DEGRADED;
    if (record_.moving) return Store::MOVING;
    return has(Store::Copy::OPENING) || has(Store::Copy::JOINING) ? Store::DEGRADED : Store::OK;
  }

  const Observation::Store& record_;
  const std::map<NodeId, Holder>& members_;
  Store& to_;
  const Told* newest_ = nullptr;
  uint64_t users_index_ = 0;  // of the copy that told of users; older programs do not
  struct Working {
    const Told* told;
    Store::Copy* shown;
  };
  std::map<NodeId, Working> working_;
};

}  // namespace

const cairnpb::Vitals::Copy* FindCopy(const cairnpb::Vitals& vitals, GroupId group) {
  const auto found =
      std::partition_point(vitals.copies().begin(), vitals.copies().end(),
                           [group](const Told& copy) { return copy.group() < group.value; });
  return found != vitals.copies().end() && found->group() == group.value ? &*found : nullptr;
}

int64_t BackupMsOf(const Observation& seen, GroupId group) {
  const auto& times = seen.vitals.backups().store_ms();
  const auto found = times.find(group.value);
  return found == times.end() ? 0 : found->second;
}

void DescribeStores(const Observation& seen, const std::map<NodeId, Holder>& members,
                    cairnpb::Report* report) {
  std::map<GroupId, std::vector<Store>> shards;
  for (const Observation::Store& store : seen.stores) {
    if (store.owner != GroupId())
      StoreSurvey(store, members, &shards[store.owner].emplace_back()).Describe();
  }
  for (const Observation::Store& store : seen.stores) {
    if (store.owner != GroupId()) continue;
    Store* const to = report->add_stores();
    StoreSurvey(store, members, to).Describe();
    DescribePort(seen, store, members, to);
    if (store.kind == "sharded") AddShards(std::move(shards[store.group]), members, to);
    if (const int64_t time = BackupMsOf(seen, store.group)) to->set_backup_ms(time);
  }
  report->set_store_count(static_cast<uint32_t>(report->stores_size()));
  std::sort(report->mutable_stores()->pointer_begin(), report->mutable_stores()->pointer_end(),
            [](const Store* a, const Store* b) {
              return a->state() != b->state() ? a->state() > b->state() : a->name() < b->name();
            });
}

std::vector<std::string> MembersHoldingUp(const Store& store) {
  std::vector<std::string> broken;
  for (const Store::Copy& copy : store.copies()) {
    const Store::Copy::State state = copy.state();
    const bool starts = state == Store::Copy::OPENING || state == Store::Copy::JOINING;
    if (store.has_leader() && starts) return {};
    // A leader removes a leaving copy without its help.
    const bool needed = !store.has_leader() || !copy.leaves();
    if (needed && (state == Store::Copy::DOWN || state == Store::Copy::FAILED))
      broken.push_back(copy.member());
  }
  for (const Store& shard : store.shards()) {
    for (std::string& member : MembersHoldingUp(shard)) {
      if (std::ranges::count(broken, member) == 0) broken.push_back(std::move(member));
    }
  }
  return broken;
}

}  // namespace cairn::monitor

#include "src/services/sharding/order/order.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/member/host_view.h"
#include "src/env/lanes.h"
#include "src/replication/replica/errors.h"
#include "src/services/etcd/state/request_expiry.h"
#include "src/services/sharding/order/member_calls.h"
#include "src/services/sharding/order/root_leader.h"
#include "src/services/sharding/order/shard_leader.h"
#include "src/services/sharding/order/store_client.h"

namespace cairn::sharding {
namespace {

class OpenRoot final : public RootCopy {
 public:
  OpenRoot(member::GroupMember& group, ShardedStore& store, Calls& calls, NodeId self)
      : group_(group),
        calls_(calls),
        store_(store),
        machine_(static_cast<RootMachine&>(group.kind_applier())),
        leader_(group, machine_, calls, self) {}

  member::GroupMember& group() override { return group_; }
  Calls& calls() override { return calls_; }
  ShardedStore& store() override { return store_; }
  void Keep(std::shared_ptr<void> object) override { kept_.Add(std::move(object)); }
  RootMachine& machine() override { return machine_; }
  Sequencer& sequencer() override { return leader_; }

 private:
  member::GroupMember& group_;
  Calls& calls_;
  ShardedStore& store_;
  RootMachine& machine_;
  RootLeader leader_;
  Kept kept_;
};

class OpenShard final : public ShardCopy {
 public:
  OpenShard(member::GroupMember& group, ShardedStore& store, Calls& calls, NodeId self)
      : group_(group),
        calls_(calls),
        store_(store),
        executor_(group.env().executor),
        machine_(static_cast<ShardMachine&>(group.kind_applier())),
        leader_(group, machine_, calls, self),
        request_expiry_(executor_, group.replica(), machine_.requests()),
        look_(executor_, [this] { Look(); }) {
    group.store().observers().commit.Add(this, [this] {
      if (!behind_.empty()) look_.Request();
    });
  }
  ~OpenShard() override {
    executor_.Cancel(timer_);
    group_.store().observers().commit.Remove(this);
  }

  member::GroupMember& group() override { return group_; }
  Calls& calls() override { return calls_; }
  ShardedStore& store() override { return store_; }
  void Keep(std::shared_ptr<void> object) override { kept_.Add(std::move(object)); }
  ShardMachine& machine() override { return machine_; }
  Gate& gate() override { return leader_; }
  ReadTally& reads() override { return reads_; }

  void Close(int64_t item, env::Time deadline,
             absl::AnyInvocable<void(const Status&)> done) override {
    auto closed = [this, deadline, done = std::move(done)](const Result<LogIndex>& index) mutable {
      if (!index.ok()) return done(index.status());
      behind_.push_back({*index, deadline, std::move(done)});
      look_.Request();
    };
    store_.Close(group_.id(), item, deadline, lifetime_.Guard(std::move(closed)));
  }

 private:
  // No observer tells of entries that change no key.
  static constexpr env::Duration kLookAgain = env::milliseconds(1);
  struct Behind {
    LogIndex index;
    env::Time deadline;
    absl::AnyInvocable<void(const Status&)> done;
  };

  void Look() {
    executor_.Cancel(timer_);
    for (Behind& each : std::exchange(behind_, {})) {
      if (group_.store().applied().index >= each.index) {
        group_.applier().BetweenEntries(
            lifetime_.Guard([done = std::move(each.done)]() mutable { done(OkStatus()); }));
      } else if (each.deadline <= executor_.Now()) {
        each.done(replica::TimedOut());
      } else {
        behind_.push_back(std::move(each));
      }
    }
    if (!behind_.empty())
      timer_ = executor_.Schedule(executor_.Now() + kLookAgain, [this] { Look(); });
  }

  member::GroupMember& group_;
  Calls& calls_;
  ShardedStore& store_;
  env::Executor& executor_;
  ShardMachine& machine_;
  ShardLeader leader_;
  etcd::RequestExpiry request_expiry_;  // a root gets its own with etcd's API
  std::vector<Behind> behind_;
  ReadTally reads_;
  env::TurnTask look_;
  env::TimerId timer_;
  Lifetime lifetime_;
  Kept kept_;
};

// The objects of one type, and the functions that extend each of them.
template <class Face, class Object>
class Extended {
 public:
  Object* Find(GroupId id) {
    const auto found = all.find(id);
    return found == all.end() ? nullptr : found->second.get();
  }
  template <class... Arguments>
  Object& Add(GroupId id, Arguments&&... arguments) {
    Object& made = *(all[id] = std::make_unique<Object>(std::forward<Arguments>(arguments)...));
    for (const auto& extend : extensions_) extend(made);
    return made;
  }
  void Extend(std::function<void(Face&)> extend) {
    for (const auto& [id, object] : all) extend(*object);
    extensions_.push_back(std::move(extend));
  }
  // Destructors may still look for the others.
  void Remove(GroupId id) { all.extract(id); }
  void Clear() {
    while (!all.empty()) Remove(all.begin()->first);
  }

  std::map<GroupId, std::unique_ptr<Object>> all;

 private:
  std::vector<std::function<void(Face&)>> extensions_;
};

class MemberOrder final : public Order, private member::GroupObserver {
 public:
  MemberOrder(env::Executor& executor, member::HostView& host)
      : executor_(executor), host_(host), calls_(executor, host), stores_(host.lanes().size()) {
    FollowMap();
    host.AddObserver(this);
  }
  ~MemberOrder() override {
    host_.RemoveObserver(this);
    while (!shards_.all.empty()) Close(shards_.all.begin()->first);
    while (!roots_.all.empty()) Close(roots_.all.begin()->first);
    for (auto& of_lane : stores_) of_lane.Clear();
  }

  Calls& calls(env::Lane lane) override { return calls_.On(lane); }
  StoreClient* FindStore(GroupId root, env::Lane lane) override { return stores_[lane].Find(root); }
  RootCopy* FindRoot(GroupId root) override { return roots_.Find(root); }
  ShardCopy* FindShard(GroupId shard) override { return shards_.Find(shard); }
  void ExtendStores(std::function<void(ShardedStore&)> extend) override {
    stores_.front().Extend(std::move(extend));
  }
  void ExtendRoots(std::function<void(RootCopy&)> extend) override {
    roots_.Extend(std::move(extend));
  }
  void ExtendShards(std::function<void(ShardCopy&)> extend) override {
    shards_.Extend(std::move(extend));
  }

 private:
  void OnOpened(member::GroupMember& group) override {
    if (group.kind() != placement::kShardedKind && group.kind() != placement::kShardKind) return;
    FollowMap();
    Open(group);
  }
  void Open(member::GroupMember& group) {
    const bool is_root = group.kind() == placement::kShardedKind;
    StoreClient* const store = FindStore(is_root ? group.id() : group.record().owner, group.lane());
    if (store == nullptr) return;  // it has just been removed
    calls_.OnOpened(group);
    if (is_root) {
      roots_.Add(group.id(), group, *store, calls(group.lane()), host_.self());
    } else {
      shards_.Add(group.id(), group, *store, calls(group.lane()), host_.self());
    }
  }
  void OnClosing(member::GroupMember& group) override {
    Close(group.id());
    FollowMap();
  }
  void OnStoresChanged() override {
    calls_.OnStoresChanged();
    FollowMap();
    // A plain store stays open when it becomes a shard.
    for (const auto& [root, store] : stores_.front().all) {
      const placement::StoreRecord* const record = host_.stores().Find(root);
      member::GroupMember* const first = record ? host_.Find(record->began_in()) : nullptr;
      if (first != nullptr && first->record().is_shard() && shards_.Find(first->id()) == nullptr)
        Open(*first);
    }
  }

  void Close(GroupId group) {
    calls_.OnClosing(group);
    roots_.Remove(group);
    shards_.Remove(group);
  }

  void FollowMap() {
    const placement::StoreMap& map = host_.stores();
    std::vector<GroupId> gone;
    for (const auto& [root, store] : stores_.front().all) {
      const auto is_its = [of = root](const auto& shard) {
        return shard.second->store().root() == of;
      };
      if (map.Find(root) == nullptr && !roots_.all.contains(root) &&
          std::ranges::none_of(shards_.all, is_its)) {
        gone.push_back(root);
      }
    }
    for (const GroupId root : gone) {
      for (auto& of_lane : stores_) of_lane.Remove(root);
    }
    if (std::exchange(followed_, map.version()) == map.version()) return;
    for (const auto& [id, record] : map.all()) {
      if (record.kind == placement::kShardedKind && stores_.front().Find(id) == nullptr)
        AddStore(id, record.name);
    }
  }
  // The main loop's comes last and goes first, because its extensions use the others.
  void AddStore(GroupId root, const std::string& name) {
    for (auto lane = static_cast<env::Lane>(stores_.size()); lane-- > 0;) {
      stores_[lane].Add(root, lane == env::kMainLoop ? executor_ : *host_.lanes()[lane],
                        calls(lane), root, name,
                        std::bind_front(&MemberOrder::SpreadList, this, root, lane));
    }
  }
  // So that every lane can answer serializable reads while the root is down.
  void SpreadList(GroupId root, env::Lane from, const std::shared_ptr<const ShardList>& list) {
    for (env::Executor* const to : host_.lanes()) {
      if (to->lane() == from) continue;
      to->Post([this, root, list] {
        if (StoreClient* const store = FindStore(root, env::CurrentLane())) store->Learn(*list);
      });
    }
  }

  env::Executor& executor_;
  member::HostView& host_;
  uint64_t followed_ = 0;  // the map's version
  MemberCalls calls_;
  std::vector<Extended<ShardedStore, StoreClient>> stores_;  // by lane
  Extended<RootCopy, OpenRoot> roots_;
  Extended<ShardCopy, OpenShard> shards_;
};

template <class Machine>
Result<std::unique_ptr<apply::KindApplier>> MakeMachine(const member::MachineParts& parts) {
  Result<std::unique_ptr<Machine>> machine = Machine::Make(parts);
  if (!machine.ok()) return machine.status();
  return std::unique_ptr<apply::KindApplier>(*std::move(machine));
}

}  // namespace

std::unique_ptr<Order> Order::Make(env::Executor& executor, member::HostView& host) {
  return std::make_unique<MemberOrder>(executor, host);
}

void AddStoreKinds(member::HostOptions& options) {
  member::StoreKind& plain = options.kinds.at(std::string(placement::kEtcdKind));
  plain.make = [first = plain.make](const member::MachineParts& parts) {
    return parts.group == kFirstGroup ? first(parts) : MakeMachine<ShardMachine>(parts);
  };
  member::StoreKind kind = plain;
  kind.make = MakeMachine<RootMachine>;
  options.kinds[std::string(placement::kShardedKind)] = kind;
  kind.make = MakeMachine<ShardMachine>;
  kind.adjust = [](member::GroupOptions& group) {
    group.auto_compaction = {};
    group.times_leases = false;
  };
  options.kinds[std::string(placement::kShardKind)] = std::move(kind);
}

}  // namespace cairn::sharding

#include "src/services/sharding/order/order.h"

#include <algorithm>
#include <map>
#include <string>
#include <utility>
#include <vector>

#include "src/cluster/member/host_view.h"
#include "src/cluster/member/member_options.h"
#include "src/env/timer.h"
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
  OpenRoot(member::KeyStoreCopy& group, ShardedStore& store, Calls& calls, NodeId self)
      : group_(group),
        calls_(calls),
        store_(store),
        machine_(static_cast<RootMachine&>(group.kind_applier())),
        leader_(group, machine_, calls, self) {}

  member::KeyStoreCopy& group() override { return group_; }
  Calls& calls() override { return calls_; }
  ShardedStore& store() override { return store_; }
  void Keep(std::shared_ptr<void> object) override { kept_.Add(std::move(object)); }
  RootMachine& machine() override { return machine_; }
  Sequencer& sequencer() override { return leader_; }

 private:
  member::KeyStoreCopy& group_;
  Calls& calls_;
  ShardedStore& store_;
  RootMachine& machine_;
  RootLeader leader_;
  Kept kept_;
};

class OpenShard final : public ShardCopy {
 public:
  OpenShard(member::KeyStoreCopy& group, ShardedStore& store, Calls& calls, NodeId self)
      : group_(group),
        calls_(calls),
        store_(store),
        executor_(group.env().executor),
        machine_(static_cast<ShardMachine&>(group.kind_applier())),
        leader_(group, machine_, calls, self),
        request_expiry_(executor_, group.replica(), machine_.requests()),
        poll_(executor_, [this] { Poll(); }) {
    group.store().observers().commit.Add(this, [this] {
      if (!behind_.empty()) poll_.Request();
    });
  }
  ~OpenShard() override { group_.store().observers().commit.Remove(this); }

  member::KeyStoreCopy& group() override { return group_; }
  Calls& calls() override { return calls_; }
  ShardedStore& store() override { return store_; }
  void Keep(std::shared_ptr<void> object) override { kept_.Add(std::move(object)); }
  ShardMachine& machine() override { return machine_; }
  ShardGate& gate() override { return leader_; }
  ReadTally& reads() override { return reads_; }

  void Close(int64_t item, env::Time deadline,
             absl::AnyInvocable<void(const Status&)> done) override {
    auto closed = [this, deadline, done = std::move(done)](const Result<LogIndex>& index) mutable {
      if (!index.ok()) return done(index.status());
      behind_.push_back({*index, deadline, std::move(done)});
      poll_.Request();
    };
    store_.Close(group_.id(), item, deadline, lifetime_.Guard(std::move(closed)));
  }

 private:
  // No observer tells of entries that change no key.
  static constexpr env::Duration kBehindPollInterval = env::milliseconds(1);
  struct Behind {
    LogIndex index;
    env::Time deadline;
    absl::AnyInvocable<void(const Status&)> done;
  };

  void Poll() {
    timer_.Cancel();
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
    if (!behind_.empty()) timer_.After(kBehindPollInterval, [this] { Poll(); });
  }

  member::KeyStoreCopy& group_;
  Calls& calls_;
  ShardedStore& store_;
  env::Executor& executor_;
  ShardMachine& machine_;
  ShardLeader leader_;
  etcd::RequestExpiry request_expiry_;  // a root gets its own with etcd's API
  std::vector<Behind> behind_;
  ReadTally reads_;
  env::TurnTask poll_;
  env::Timer timer_{executor_};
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

class LoopOrder final : public Order, private member::GroupObserver {
 public:
  struct Shared {
    explicit Shared(member::HostView& host) : calls(host) {}

    MemberCalls::Shared calls;
    std::vector<LoopOrder*> all;  // by env::Lane; complete before the loops start
  };

  LoopOrder(member::HostView& host, std::shared_ptr<Shared> shared)
      : host_(host), shared_(std::move(shared)), calls_(host, shared_->calls) {
    shared_->all.push_back(this);
    FollowMap();
    host.AddObserver(this);
  }
  ~LoopOrder() override {
    host_.RemoveObserver(this);
    while (!shards_.all.empty()) Close(shards_.all.begin()->first);
    while (!roots_.all.empty()) Close(roots_.all.begin()->first);
    stores_.Clear();
  }

  Calls& calls() override { return calls_; }
  StoreClient* FindStore(GroupId root) override { return stores_.Find(root); }
  RootCopy* FindRoot(GroupId root) override { return roots_.Find(root); }
  ShardCopy* FindShard(GroupId shard) override { return shards_.Find(shard); }
  void ExtendStores(std::function<void(ShardedStore&)> extend) override {
    stores_.Extend(std::move(extend));
  }
  void ExtendRoots(std::function<void(RootCopy&)> extend) override {
    roots_.Extend(std::move(extend));
  }
  void ExtendShards(std::function<void(ShardCopy&)> extend) override {
    shards_.Extend(std::move(extend));
  }

 private:
  void OnOpened(member::StoreCopy& group) override {
    if (group.kind() != placement::kShardedKind && group.kind() != placement::kShardKind) return;
    FollowMap();
    Open(member::KeyStoreCopy::Of(group));
  }
  void Open(member::KeyStoreCopy& group) {
    const bool is_root = group.kind() == placement::kShardedKind;
    StoreClient* const store = FindStore(is_root ? group.id() : group.record().owner);
    if (store == nullptr) return;  // it has just been removed
    calls_.OnOpened(group);
    if (is_root) {
      roots_.Add(group.id(), group, *store, calls_, host_.self());
    } else {
      shards_.Add(group.id(), group, *store, calls_, host_.self());
    }
  }
  void OnClosing(member::StoreCopy& group) override {
    Close(group.id());
    FollowMap();
  }
  void OnStoresChanged() override {
    calls_.OnStoresChanged();
    FollowMap();
    // A plain store stays open when it becomes a shard.
    for (const auto& [root, store] : stores_.all) {
      const placement::StoreRecord* const record = host_.stores().Find(root);
      if (record == nullptr || shared_->calls.labels.LaneOf(record->began_in()) != host_.lane())
        continue;
      member::StoreCopy* const first = host_.Find(record->began_in());
      if (first != nullptr && first->record().is_shard() && shards_.Find(first->id()) == nullptr)
        Open(member::KeyStoreCopy::Of(*first));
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
    for (const auto& [root, store] : stores_.all) {
      const auto is_its = [of = root](const auto& shard) {
        return shard.second->store().root() == of;
      };
      if (map.Find(root) == nullptr && !roots_.all.contains(root) &&
          std::ranges::none_of(shards_.all, is_its)) {
        gone.push_back(root);
      }
    }
    for (const GroupId root : gone) stores_.Remove(root);
    if (std::exchange(followed_, map.version()) == map.version()) return;
    for (const auto& [id, record] : map.all()) {
      if (record.kind != placement::kShardedKind || stores_.Find(id) != nullptr) continue;
      stores_.Add(id, host_.executor(), calls_, id, record.name,
                  std::bind_front(&LoopOrder::SpreadList, this, id));
    }
  }
  // So that every loop can answer serializable reads while the root is down.
  void SpreadList(GroupId root, const std::shared_ptr<const ShardList>& list) {
    for (member::HostView* const to : host_.views()) {
      if (to == &host_) continue;
      to->executor().Post([other = shared_->all[to->lane()], root, list] {
        if (StoreClient* const store = other->FindStore(root)) store->Learn(*list);
      });
    }
  }

  member::HostView& host_;
  const std::shared_ptr<Shared> shared_;
  uint64_t followed_ = 0;  // the map's version
  MemberCalls calls_;
  Extended<ShardedStore, StoreClient> stores_;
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

Orders MakeOrders(member::HostView& host) {
  const auto shared = std::make_shared<LoopOrder::Shared>(host);
  Orders orders;
  for (member::HostView* const view : host.views())
    orders.push_back(std::make_unique<LoopOrder>(*view, shared));
  return orders;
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

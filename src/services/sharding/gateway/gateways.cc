#include "src/services/sharding/gateway/gateways.h"

#include <deque>
#include <map>
#include <string>
#include <utility>

#include "src/base/lifetime.h"
#include "src/env/guarded.h"
#include "src/services/sharding/gateway/converter.h"
#include "src/services/sharding/gateway/gateway.h"
#include "src/services/sharding/gateway/shard_reads.h"
#include "src/services/sharding/gateway/shard_watches.h"
#include "src/services/sharding/gateway/shard_writes.h"
#include "src/services/sharding/gateway/turn_wait.h"

namespace cairn::sharding {
namespace {

// All that one copy of a shard does for gateways.
struct ShardServices {
  ShardServices(ShardCopy& shard, router::EtcdFrontEnd& front_end, NodeId self,
                frontend::Proposer::OtherWay to_root)
      : root(shard.store().root()),
        parts(shard, front_end.limits(), *front_end.budgets()),
        reads(parts, shard.calls()),
        writes(parts, shard.calls(), self, std::move(to_root)),
        watches(parts, shard.calls(), self) {}

  const GroupId root;
  ShardParts parts;
  ShardReads reads;
  ShardWrites writes;
  ShardWatches watches;
};

// By root. Each gateway of a store gets a copy, and all copies share the revisions.
using AllOwnWrites = env::Guarded<std::map<GroupId, OwnWrites>>;

// Order owns the objects of stores and copies, and may outlive this one by a moment. So it only gets
// handles, which remove them from these maps.
class LoopGateways final : private member::GroupObserver {
 public:
  LoopGateways(member::HostView& host, Order& order, router::EtcdFrontEnd& front_end,
               AllOwnWrites& own_writes)
      : host_(host),
        order_(order),
        front_end_(front_end),
        own_writes_(own_writes),
        self_(host.self()),
        cluster_(host.first().group().cluster().id()) {
    order.ExtendStores(lifetime_.Guard([this](ShardedStore& store) { Add(store); }));
    order.ExtendShards(lifetime_.Guard([this](ShardCopy& shard) { Add(shard); }));
    const auto elsewhere = [this](member::StoreCopy& root) {
      env::Executor& executor = root.env().executor;
      return etcd::KeysElsewhere{.propose = WayToRoot(root.id(), executor),
                                 .await_turn = AwaitTurnThrough(executor, front_end_.http())};
    };
    const auto end_streams = [this] {
      for (const auto& [root, gateway] : gateways_) gateway->EndStreams();
    };
    front_end.AddFrontedKind(
        std::string(placement::kShardedKind),
        {.elsewhere = elsewhere, .extend = Identities::Serve, .end_streams = end_streams});
    order.ExtendRoots(
        lifetime_.Guard([this](RootCopy& root) { AdoptPlainStore(root, host_, front_end_); }));
    host.AddObserver(this);
  }
  LoopGateways(const LoopGateways&) = delete;
  LoopGateways& operator=(const LoopGateways&) = delete;
  ~LoopGateways() {
    host_.RemoveObserver(this);
    front_end_.RemoveFrontedKind(std::string(placement::kShardedKind));
  }

 private:
  template <class Map>
  std::shared_ptr<void> HandleOf(Map& map, GroupId group) {
    return {nullptr, lifetime_.Guard([&map, group](void*) { map.erase(group); })};
  }
  void Add(ShardedStore& store) {
    const GroupId root = store.root();
    // The same id as in the answers of the root's own services.
    const etcd::HeaderBase header{ClusterId(cluster_.value + root.value - kFirstGroup.value), self_,
                                  Term(1)};
    gateways_[root] = std::make_unique<Gateway>(host_, front_end_, store, order_.calls(), header,
                                                OwnWritesOf(root));
    store.Keep(HandleOf(gateways_, root));
  }
  OwnWrites OwnWritesOf(GroupId root) {
    const placement::StoreMap& map = host_.stores();
    const auto all = own_writes_.Lock();
    // Another loop may know a store that this one does not know yet.
    std::erase_if(*all, [&map](const auto& each) {
      return each.first <= map.last_group() && map.Find(each.first) == nullptr;
    });
    return (*all)[root];
  }
  void Add(ShardCopy& shard) {
    const GroupId group = shard.group().id(), root = shard.store().root();
    auto& services = shards_[group];
    services = std::make_unique<ShardServices>(shard, front_end_, self_,
                                               WayToRoot(root, shard.group().env().executor));
    services->writes.SetQuota(front_end_.LimitOf(root));
    shard.Keep(HandleOf(shards_, group));
    YieldToRoot(shard, host_, front_end_);
  }

  // For the group of `executor`. No `done` runs once all copies of the result are gone.
  frontend::Proposer::OtherWay WayToRoot(GroupId root, env::Executor& executor) {
    return [this, root, &executor, lifetime = std::make_shared<Lifetime>()](
               std::string_view command, env::Time deadline, frontend::Proposer::Done done) {
      Calls::Done answer =
          lifetime->Guard([done = std::move(done)](const Result<std::string_view>& reply) mutable {
            done(reply.ok() ? Result(std::string(*reply)) : reply.status());
          });
      const std::optional<etcd::GuardedCommand> parsed = etcd::DecodeCommand(command);
      const bool fenced = parsed && !parsed->guard.fence_key.empty();
      ShardedStore* const store = order_.FindStore(root);
      if (store != nullptr && !fenced) return store->Commit(command, deadline, std::move(answer));
      const Status why =
          fenced ? Status(StatusCode::kInvalidArgument,
                          "cairn: in a sharded store, only Put, DeleteRange and Txn can have "
                          "a cairn-fence, because the root does not have the lock's key")
                 : GroupGone();
      executor.AtTurnEnd([answer = std::move(answer), why]() mutable { answer(why); });
    };
  }

  void OnOpened(member::StoreCopy& group) override { BarWhenFrozen(group, front_end_); }
  void OnClosing(member::StoreCopy&) override {}
  void OnStoresChanged() override {
    for (const auto& [group, services] : shards_) {
      services->writes.SetQuota(front_end_.LimitOf(services->root));
      services->watches.Review();
    }
  }

  member::HostView& host_;
  Order& order_;
  router::EtcdFrontEnd& front_end_;
  AllOwnWrites& own_writes_;
  const NodeId self_;
  const ClusterId cluster_;
  std::map<GroupId, std::unique_ptr<Gateway>> gateways_;  // by root
  std::map<GroupId, std::unique_ptr<ShardServices>> shards_;
  Lifetime lifetime_;
};

struct AllGateways final : Gateways {
  AllOwnWrites own_writes;
  std::deque<LoopGateways> parts;
};

}  // namespace

std::unique_ptr<Gateways> Gateways::Make(member::HostView& host, const Orders& orders,
                                         router::EtcdFrontEnd& front_end) {
  auto all = std::make_unique<AllGateways>();
  for (member::HostView* const view : host.views()) {
    const env::Lane lane = view->lane();
    all->parts.emplace_back(*view, *orders[lane], front_end.On(lane), all->own_writes);
  }
  return all;
}

}  // namespace cairn::sharding

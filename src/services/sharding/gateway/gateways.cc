#include "src/services/sharding/gateway/gateways.h"

#include <map>
#include <string>
#include <utility>

#include "src/base/lifetime.h"
#include "src/env/lanes.h"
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
  ShardServices(ShardCopy& shard, etcd::EtcdFrontEnd& front_end, NodeId self,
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

// Order owns the objects of stores and copies, and may outlive this one by a moment. So it only gets
// handles, which remove them from these maps.
class AllGateways final : public Gateways, private member::GroupObserver {
 public:
  AllGateways(env::Executor& executor, member::HostView& host, Order& order,
              etcd::EtcdFrontEnd& front_end)
      : executor_(executor),
        host_(host),
        order_(order),
        front_end_(front_end),
        self_(host.self()),
        cluster_(host.group().cluster().id()) {
    order.ExtendStores(lifetime_.Guard([this](ShardedStore& store) { Add(store); }));
    order.ExtendShards(lifetime_.Guard([this](ShardCopy& shard) { Add(shard); }));
    front_end.AddFrontedKind(std::string(placement::kShardedKind),
                             {.elsewhere =
                                  [this](member::GroupMember& root) {
                                    env::Executor& lane = root.env().executor;
                                    return etcd::KeysElsewhere{
                                        .propose = WayToRoot(root.id(), lane),
                                        .await_turn = AwaitTurnThrough(lane, front_end_.http())};
                                  },
                              .extend = Identities::Serve,
                              .end_streams =
                                  [this] {
                                    for (const auto& [root, gateway] : gateways_)
                                      gateway->EndStreams();
                                  }});
    order.ExtendRoots(
        lifetime_.Guard([this](RootCopy& root) { AdoptPlainStore(root, host_, front_end_); }));
    host.AddObserver(this);
  }
  ~AllGateways() override {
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
    gateways_[root] = std::make_unique<Gateway>(executor_, host_.lanes().subspan(1), front_end_,
                                                order_, store, header);
    store.Keep(HandleOf(gateways_, root));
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

  // For the group of `executor`, with the rules of Replica::Propose for other loops.
  // No `done` runs once all copies of the result are gone.
  frontend::Proposer::OtherWay WayToRoot(GroupId root, env::Executor& executor) {
    return [this, root, &executor, lifetime = std::make_shared<Lifetime>()](
               std::string_view command, env::Time deadline, frontend::Proposer::Done done) {
      Calls::Done answer =
          lifetime->Guard([done = std::move(done)](const Result<std::string_view>& reply) mutable {
            done(reply.ok() ? Result(std::string(*reply)) : reply.status());
          });
      const std::optional<etcd::GuardedCommand> parsed = etcd::DecodeCommand(command);
      const bool fenced = parsed && !parsed->guard.fence_key.empty();
      ShardedStore* const store = order_.FindStore(root, executor.lane());
      if (store != nullptr && !fenced) return store->Commit(command, deadline, std::move(answer));
      const Status why =
          fenced ? Status(StatusCode::kInvalidArgument,
                          "cairn: in a sharded store, only Put, DeleteRange and Txn can have "
                          "a cairn-fence, because the root does not have the lock's key")
                 : GroupGone();
      env::TakeOn(executor.lane(), answer);
      executor.AtTurnEnd([answer = std::move(answer), why]() mutable { answer(why); });
    };
  }

  void OnOpened(member::GroupMember& group) override { BarWhenFrozen(group, host_, front_end_); }
  void OnClosing(member::GroupMember&) override {}
  void OnStoresChanged() override {
    for (const auto& [group, services] : shards_) {
      services->writes.SetQuota(front_end_.LimitOf(services->root));
      services->watches.Review();
    }
  }

  env::Executor& executor_;
  member::HostView& host_;
  Order& order_;
  etcd::EtcdFrontEnd& front_end_;
  const NodeId self_;
  const ClusterId cluster_;
  std::map<GroupId, std::unique_ptr<Gateway>> gateways_;  // by root
  std::map<GroupId, std::unique_ptr<ShardServices>> shards_;
  Lifetime lifetime_;
};

}  // namespace

std::unique_ptr<Gateways> Gateways::Make(env::Executor& executor, member::HostView& host,
                                         Order& order, etcd::EtcdFrontEnd& front_end) {
  return std::make_unique<AllGateways>(executor, host, order, front_end);
}

}  // namespace cairn::sharding

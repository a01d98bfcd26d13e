// Member: all that a real member runs for sharded stores, on a simulated one. It also reports what
// its shards apply, and makes backups.
#pragma once

#include <memory>

#include "sim/sharding/client.h"
#include "src/cluster/member/host.h"
#include "src/services/router/etcd_front_end.h"
#include "src/services/sharding/gateway/gateways.h"
#include "src/services/sharding/order/order.h"
#include "src/services/sharding/reshard/resharder.h"

namespace cairn::sim::shard {

class Member final : private member::GroupObserver {
 public:
  Member(env::sim::Process& process, member::Host& host, std::unique_ptr<http::Server> port,
         NodeId self, Crowd& crowd, const sharding::ReshardOptions& reshard);
  Member(const Member&) = delete;
  Member& operator=(const Member&) = delete;
  ~Member();

  // Those of the loop that has this group.
  sharding::Order& order(GroupId group) { return *orders_[LaneOf(group)]; }
  sharding::Resharder& resharder(GroupId group) { return *resharders_[LaneOf(group)]; }
  const sharding::Orders& orders() const { return orders_; }
  // Call it on the root's loop. Does nothing without a copy of the root, or during another backup.
  void BackUp(GroupId root);
  // Compares the history of an open shard with what was applied. False: it cannot be read here now.
  bool Audit(GroupId group);

 private:
  env::Lane LaneOf(GroupId group) const { return member::LaneById(group, orders_.size()); }
  void OnOpened(member::StoreCopy& group) override;
  void OnClosing(member::StoreCopy& group) override;
  // Nothing: the files cannot be read.
  std::optional<std::map<int64_t, Changes>> ChangesFrom(mvcc::Store& store, int64_t revision);
  void ReadBackup(const env::Env& env, const std::string& folder, Call call);

  env::sim::Process& process_;
  member::Host& host_;
  Crowd& crowd_;
  std::unique_ptr<http::Server> http_;
  std::unique_ptr<router::EtcdFrontEnd> front_end_;
  sharding::Orders orders_;
  std::unique_ptr<sharding::Gateways> gateways_;
  sharding::Resharders resharders_;
  std::unique_ptr<member::Gathering> backup_;
};

bool StoppedForSnapshot(member::StoreCopy* group);

}  // namespace cairn::sim::shard

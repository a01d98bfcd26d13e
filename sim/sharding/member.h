// Member: all that a real member runs for sharded stores, on a simulated one. It also reports what
// its shards apply, and makes backups.
#pragma once

#include <memory>

#include "sim/sharding/client.h"
#include "src/cluster/member/host.h"
#include "src/services/etcd/wiring/etcd_front_end.h"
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

  sharding::Order& order() { return *order_; }
  sharding::Resharder& resharder() { return *resharder_; }
  // Does nothing without a copy of the root, or during another backup.
  void BackUp(GroupId root);
  // Compares the history of an open shard with what was applied. False: it cannot be read here now.
  bool Audit(GroupId group);

 private:
  void OnOpened(member::GroupMember& group) override;
  void OnClosing(member::GroupMember& group) override;
  // Nothing: the files cannot be read.
  std::optional<std::map<int64_t, Changes>> ChangesFrom(mvcc::Store& store, int64_t revision);
  void ReadBackup(const std::string& folder, Call call);

  env::sim::Process& process_;
  member::Host& host_;
  Crowd& crowd_;
  std::unique_ptr<http::Server> http_;
  std::unique_ptr<etcd::EtcdFrontEnd> front_end_;
  std::unique_ptr<sharding::Order> order_;
  std::unique_ptr<sharding::Gateways> gateways_;
  std::unique_ptr<sharding::Resharder> resharder_;
  std::unique_ptr<member::Gathering> backup_;
};

bool StoppedForSnapshot(member::GroupMember* group);

}  // namespace cairn::sim::shard

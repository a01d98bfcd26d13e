// Gateways: etcd's API for all sharded stores, on one member. It takes the calls of clients, and
// answers those that the gateways of all members send to the shards here.
// docs/internals/sharding.md#the-gateway explains it.
//
// It belongs to the main loop.
#pragma once

#include <memory>

#include "src/env/executor.h"
#include "src/services/sharding/order/order.h"

namespace cairn::etcd {
class EtcdFrontEnd;
}  // namespace cairn::etcd

namespace cairn::sharding {

class Gateways {
 public:
  // The references must outlive the result. Destroy it, `order` and `front_end` in this order, and in
  // one turn.
  static std::unique_ptr<Gateways> Make(env::Executor& executor, member::HostView& host,
                                        Order& order, etcd::EtcdFrontEnd& front_end);
  virtual ~Gateways() = default;
};

}  // namespace cairn::sharding

// Gateways: etcd's API for all sharded stores, on one member. It takes the calls of clients, and
// answers those that the gateways of all members send to the shards here.
// docs/internals/sharding.md#the-gateway explains it.
//
// Each loop has its own part, with a gateway for every store and the services of that loop's shards.
#pragma once

#include <memory>

#include "src/services/sharding/order/order.h"

namespace cairn::router {
class EtcdFrontEnd;
}

namespace cairn::sharding {

class Gateways {
 public:
  // Call it before the loops start. The references must outlive the result. Destroy it, `orders` and
  // `front_end` in this order, and in one turn.
  static std::unique_ptr<Gateways> Make(member::HostView& host, const Orders& orders,
                                        router::EtcdFrontEnd& front_end);
  virtual ~Gateways() = default;
};

}  // namespace cairn::sharding

// Gateway: the methods of one sharded store on one loop. It serves the store's name there for as long
// as it lives, whichever copies the member has.
#pragma once

#include <string>

#include "src/cluster/member/host_view.h"
#include "src/net/http/sites.h"
#include "src/services/router/etcd_front_end.h"
#include "src/services/sharding/gateway/context.h"
#include "src/services/sharding/order/order.h"

namespace cairn::sharding {

class Gateway {
 public:
  // The references are those of this loop, and must outlive this object.
  Gateway(const member::HostView& host, router::EtcdFrontEnd& front_end, ShardedStore& store,
          Calls& calls, const etcd::HeaderBase& header, OwnWrites own_writes);
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;
  // Ends the calls that are still open.
  ~Gateway();

  // The process stops.
  void EndStreams();

 private:
  void ServeKeys(const member::HostView& host, traffic::Meter* meter);
  void ServeRoot();
  // These make `site` pass a method on to a copy of the root, as it is.
  void PassUnary(http::Site& site, std::string_view path);
  void PassStream(http::Site& site, std::string_view path);
  http::CallInfo ForRoot(const http::CallInfo& info, std::string* state) const;

  router::StoreRouter& router_;
  const std::string name_;
  http::Site clients_, root_;
  Identities identities_;
  Context context_;
};

}  // namespace cairn::sharding

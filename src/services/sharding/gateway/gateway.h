// Gateway: the methods of one sharded store on one member. It serves the store's name for as long as
// it lives, whichever copies the member has.
//
// The main loop has all methods. Each lane has a twin with those for keys and watches.
#pragma once

#include <deque>
#include <span>
#include <string>

#include "src/net/http/sites.h"
#include "src/services/etcd/wiring/etcd_front_end.h"
#include "src/services/sharding/gateway/context.h"
#include "src/services/sharding/order/order.h"

namespace cairn::sharding {

class Gateway {
 public:
  // The references must outlive this object. `lanes` does not include the main loop.
  Gateway(env::Executor& executor, std::span<env::Executor* const> lanes,
          etcd::EtcdFrontEnd& front_end, Order& order, const ShardedStore& store,
          const etcd::HeaderBase& header);
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;
  // Ends the calls that are still open.
  ~Gateway();

  // The process stops.
  void EndStreams();

 private:
  void ServeKeys(http::Site& site, Context& context);
  void ServeRoot();
  // These make `site` pass a method on to a copy of the root, as it is.
  void PassUnary(http::Site& site, std::string_view path);
  void PassStream(http::Site& site, std::string_view path);
  http::CallInfo ForRoot(const http::CallInfo& info, std::string* state) const;

  etcd::StoreRouter& router_;
  const std::string name_;
  http::Site clients_, root_;
  std::deque<http::Site> twins_;
  Identities identities_;
  std::deque<Context> contexts_;  // by lane
};

}  // namespace cairn::sharding

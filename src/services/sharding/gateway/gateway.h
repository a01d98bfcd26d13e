// Gateway: the methods of one sharded store on one member. It serves the store's name for as long as
// it lives, whichever copies the member has.
#pragma once

#include "src/net/http/sites.h"
#include "src/services/etcd/wiring/etcd_front_end.h"
#include "src/services/sharding/gateway/context.h"

namespace cairn::sharding {

class Gateway {
 public:
  // The references must outlive this object.
  Gateway(env::Executor& executor, etcd::EtcdFrontEnd& front_end, Calls& calls, ShardedStore& store,
          const etcd::HeaderBase& header);
  Gateway(const Gateway&) = delete;
  Gateway& operator=(const Gateway&) = delete;
  // Ends the calls that are still open.
  ~Gateway();

  // The process stops.
  void EndStreams();

 private:
  void ServeKeys();
  void ServeRoot();
  // These make `site` pass a method on to a copy of the root, as it is.
  void PassUnary(http::Site& site, std::string_view path);
  void PassStream(http::Site& site, std::string_view path);
  http::CallInfo ForRoot(const http::CallInfo& info, std::string* state) const;

  etcd::StoreRouter& router_;
  const std::string name_;
  http::Site clients_, root_;
  Identities identities_;
  Context context_;
};

}  // namespace cairn::sharding

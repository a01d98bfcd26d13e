// TokenExchange: use keeps a simple token alive only at the copy that gets its calls. So tokens must
// follow when calls change their copy. One that stops serving tells the others its tokens, and one
// that takes calls over first asks for theirs. Each loop has one, for its own stores.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string_view>

#include "src/env/timer.h"
#include "src/net/relay/bridge.h"
#include "src/services/etcd/wiring/store_api.h"

namespace cairn::router {

class TokenExchange {
 public:
  // The references must outlive this object.
  TokenExchange(env::Executor& executor, relay::Bridge& members, etcd::StoreApis& apis, NodeId self)
      : executor_(executor), members_(members), apis_(apis), self_(self) {}

  void Tell(GroupId group);
  // Whether this copy has just got the tokens of the others. If not, it fetches them, and then calls
  // StoreApi::Review.
  bool Fetched(GroupId group);
  void OnNote(NodeId from, GroupId group, std::string_view note);

 private:
  struct Fetch {
    std::set<NodeId> awaited;
    std::optional<env::Time> until;  // set when they are asked
    bool done = false;
  };

  void Poll();
  void Advance(etcd::StoreApi& api, Fetch& fetch);

  env::Executor& executor_;
  relay::Bridge& members_;
  etcd::StoreApis& apis_;
  const NodeId self_;
  std::map<GroupId, Fetch> fetches_;
  env::Timer timer_{executor_};
};

}  // namespace cairn::router

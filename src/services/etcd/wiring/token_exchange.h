// TokenExchange: use keeps a simple token alive only at the copy that gets its calls. So tokens must
// follow when calls change their copy. One that stops serving tells the others its tokens, and one
// that takes calls over first asks for theirs.
#pragma once

#include <map>
#include <optional>
#include <set>
#include <string_view>

#include "src/net/relay/relay.h"
#include "src/services/etcd/wiring/store_api.h"

namespace cairn::etcd {

class TokenExchange {
 public:
  // The references must outlive this object.
  TokenExchange(env::Executor& executor, relay::Relay& relay, StoreApis& apis, NodeId self)
      : executor_(executor), relay_(relay), apis_(apis), self_(self) {}
  TokenExchange(const TokenExchange&) = delete;
  TokenExchange& operator=(const TokenExchange&) = delete;
  ~TokenExchange() { executor_.Cancel(timer_); }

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

  void Look();
  void Advance(StoreApi& api, Fetch& fetch);

  env::Executor& executor_;
  relay::Relay& relay_;
  StoreApis& apis_;
  const NodeId self_;
  std::map<GroupId, Fetch> fetches_;
  env::TimerId timer_;
};

}  // namespace cairn::etcd

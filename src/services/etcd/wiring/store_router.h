// StoreRouter: brings each call to a copy of its store. A call for a store that serves here goes
// straight to that site. All others take the detour: they wait, go to another member, or are refused.
#pragma once

#include <map>
#include <memory>
#include <string_view>

#include "src/cluster/member/host.h"
#include "src/net/http/sites.h"
#include "src/net/relay/detour.h"
#include "src/net/relay/relay.h"
#include "src/services/etcd/wiring/store_api.h"
#include "src/services/etcd/wiring/token_exchange.h"

namespace cairn::etcd {

class StoreRouter final : private relay::Guide, private relay::Destination {
 public:
  // The references must outlive this object. `patience`: how long a call may wait for its store.
  StoreRouter(env::Executor& executor, member::Host& host, http::Server& http, StoreApis& apis,
              NodeId self, env::Duration patience);
  StoreRouter(const StoreRouter&) = delete;
  StoreRouter& operator=(const StoreRouter&) = delete;
  ~StoreRouter();

  http::Sites& sites() { return sites_; }
  // For StoreApi::Surroundings.
  bool MayBegin(const member::GroupMember& group);
  void OnLeaving(GroupId group) { tokens_.Tell(group); }
  void OnStoresChanged();
  // Whether other members wait for answers from this one.
  bool busy() const { return relay_.busy(); }
  void EndStreams(const Status& why) { detour_.EndStreams(why); }

 private:
  using Started = Result<std::unique_ptr<http::LocalCall>>;

  Started Lead(const http::CallInfo& info, relay::Search& search,
               http::FollowingReceiver* receiver) override;
  Status Translate(const Status& error) const override { return ToEtcdError(error); }
  Started Take(GroupId group, const http::CallInfo& info,
               http::FollowingReceiver* receiver) override;
  void OnNote(NodeId from, GroupId group, std::string_view note) override {
    tokens_.OnNote(from, group, note);
  }

  StoreApi* Find(GroupId group);
  bool IsLastResort(member::GroupMember& group) const;
  Started Inquire(std::string_view name, relay::Search& search);
  NodeId Choose(const placement::StoreRecord& store, NodeId failed);
  void ServeHttp(const http::HttpRequest& request, http::HttpCall call);

  env::Executor& executor_;
  member::Host& host_;
  http::Server& http_;
  StoreApis& apis_;
  const NodeId self_;
  const env::Duration patience_;
  // Calls keep going to the same member, which knows their tokens and never shows an older state.
  std::map<GroupId, NodeId> chosen_;
  relay::Relay relay_;
  TokenExchange tokens_;
  relay::Detour detour_;
  http::Sites sites_;
};

}  // namespace cairn::etcd

// StoreRouter: brings each call to a copy of its store. A call for a store that serves here goes
// straight to that site. All others take the detour: they wait, go to another member, or are refused.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/net/http/sites.h"
#include "src/net/relay/detour.h"
#include "src/net/relay/relay.h"
#include "src/services/etcd/wiring/store_api.h"
#include "src/services/etcd/wiring/token_exchange.h"

namespace cairn::etcd {

class StoreRouter final : private relay::Guide, private relay::Destination {
 public:
  // The references must outlive this object. `patience`: how long a call may wait for its store.
  StoreRouter(env::Executor& executor, member::HostView& host, http::Server& http, StoreApis& apis,
              NodeId self, env::Duration patience);
  StoreRouter(const StoreRouter&) = delete;
  StoreRouter& operator=(const StoreRouter&) = delete;
  ~StoreRouter();

  http::Sites& sites() { return sites_; }
  relay::Relay& to_members() { return relay_; }
  // Answers plain HTTP for a store of which no copy serves here.
  void ServeHttp(const http::HttpRequest& request, http::HttpCall call);
  // For StoreApi::Surroundings.
  bool MayBegin(const member::GroupMember& group);
  void OnLeaving(GroupId group) { tokens_.Tell(group); }
  void OnStoresChanged();
  void AddFrontedKind(std::string kind) { fronted_kinds_.insert(std::move(kind)); }
  // Whether other members wait for answers from this one.
  bool busy() const { return relay_.busy(); }
  void EndStreams(const Status& why) {
    detour_.EndStreams(why);
    to_copies_.EndStreams(why);
  }
  // Takes a call to a copy of the store that its site names, past whatever serves that name here.
  relay::Detour& to_copies() { return to_copies_; }

 private:
  using Started = Result<std::unique_ptr<http::LocalCall>>;

  class CopyGuide final : public relay::Guide {
   public:
    explicit CopyGuide(StoreRouter& router) : router_(router) {}
    Started Lead(const http::CallInfo& info, relay::Search& search,
                 http::FollowingReceiver* receiver) override;
    Status Translate(const Status& error) const override { return ToEtcdError(error); }

   private:
    StoreRouter& router_;
  };

  Started Lead(const http::CallInfo& info, relay::Search& search,
               http::FollowingReceiver* receiver) override;
  Status Translate(const Status& error) const override { return ToEtcdError(error); }
  Started Take(GroupId group, const http::CallInfo& info,
               http::FollowingReceiver* receiver) override;
  void OnNote(NodeId from, GroupId group, std::string_view note) override {
    tokens_.OnNote(from, group, note);
  }

  Started LeadToCopy(const placement::StoreRecord& store, const http::CallInfo& info,
                     relay::Search& search, http::FollowingReceiver* receiver);
  StoreApi* Find(GroupId group);
  bool IsLastResort(member::GroupMember& group) const;
  Started Inquire(std::string_view name, relay::Search& search);
  NodeId Choose(const placement::StoreRecord& store, NodeId failed);

  env::Executor& executor_;
  member::HostView& host_;
  http::Server& http_;
  StoreApis& apis_;
  const NodeId self_;
  const env::Duration patience_;
  // Calls keep going to the same member, which knows their tokens and never shows an older state.
  std::map<GroupId, NodeId> chosen_;
  std::set<std::string> fronted_kinds_;
  relay::Relay relay_;
  TokenExchange tokens_;
  CopyGuide copy_guide_{*this};
  relay::Detour detour_, to_copies_;
  http::Sites sites_;
};

}  // namespace cairn::etcd

// StoreRouter: brings each call to a copy of its store. A call for a store that serves here goes
// straight to that site. All others go to the forwarder: they wait, go to another member, or are refused.
//
// Each loop has one, and decides for the calls that arrive there. A store of another loop is reached
// through the bridge. So are other members, unless this is the main loop.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>

#include "src/cluster/member/host_view.h"
#include "src/net/http/sites.h"
#include "src/net/relay/bridge.h"
#include "src/net/relay/call_forwarder.h"
#include "src/services/etcd/wiring/store_api.h"
#include "src/services/router/token_exchange.h"

namespace cairn::router {

class StoreRouter final : private relay::Guide, private relay::Destination {
 public:
  // The references must outlive this object. `timeout`: how long a call may wait for its store.
  // For `main`, see relay::Bridge.
  StoreRouter(member::HostView& host, http::Server& http, etcd::StoreApis& apis,
              env::Duration timeout, StoreRouter* main);
  StoreRouter(const StoreRouter&) = delete;
  StoreRouter& operator=(const StoreRouter&) = delete;
  ~StoreRouter();

  http::Sites& sites() { return sites_; }
  relay::Bridge& to_members() { return bridge_; }
  // Answers plain HTTP for a store of which no copy serves on this loop.
  void ServeHttp(const http::HttpRequest& request, http::HttpCall call);
  // For StoreApi::Surroundings. After a yes, the store serves until OnLeaving.
  bool MayBegin(const member::StoreCopy& group);
  void OnLeaving(GroupId group);
  void OnStoresChanged();
  void AddFrontedKind(std::string kind) { fronted_kinds_.insert(std::move(kind)); }
  // Whether other members wait for answers from this one. Only the main loop knows that.
  bool busy() { return lane_ == env::kMainLoop && bridge_.relay().busy(); }
  void EndStreams(const Status& why) {
    forwarder_.EndStreams(why);
    to_copies_.EndStreams(why);
  }
  // Takes a call to a copy of the store that its site names, past whatever serves that name here.
  relay::CallForwarder& to_copies() { return to_copies_; }

 private:
  using Started = Result<std::unique_ptr<http::LocalCall>>;
  struct Shared;
  // What a store's gatekeeper on another loop has last said.
  struct Verdict {
    Status room;
    env::Time asked = env::Time::Never();  // Never: no question is open
  };

  class CopyGuide final : public relay::Guide {
   public:
    explicit CopyGuide(StoreRouter& router) : router_(router) {}
    Started Lead(const http::CallInfo& info, relay::Search& search,
                 http::FollowingReceiver* receiver) override;
    Status Translate(const Status& error) const override { return etcd::ToEtcdError(error); }

   private:
    StoreRouter& router_;
  };

  Started Lead(const http::CallInfo& info, relay::Search& search,
               http::FollowingReceiver* receiver) override;
  Status Translate(const Status& error) const override { return etcd::ToEtcdError(error); }
  Started Take(GroupId group, const http::CallInfo& info,
               http::FollowingReceiver* receiver) override;
  void OnNote(NodeId from, GroupId group, std::string_view note) override;

  Started LeadToCopy(const placement::StoreRecord& store, const http::CallInfo& info,
                     relay::Search& search, http::FollowingReceiver* receiver);
  Started TakeHere(GroupId group, const http::CallInfo& info, http::FollowingReceiver* receiver);
  etcd::StoreApi* Find(GroupId group);
  // Whether this member's copy takes new calls. For another loop, this is a moment old.
  bool Serves(GroupId group);
  void PublishServing(GroupId group, bool on);
  bool Opens(GroupId group) const;
  bool IsOnlyCopy(GroupId group) const;
  // The group that a site's name stands for, if its copy is open on another loop.
  std::optional<GroupId> FindOnOtherLoop(std::string_view site) const;
  Status MayEnter(std::string_view site, size_t bytes);
  void ServeHealth(const http::HttpRequest& request, http::HttpCall call);
  Started Inquire(std::string_view name, relay::Search& search);
  NodeId Choose(const placement::StoreRecord& store, NodeId failed);

  member::HostView& host_;
  env::Executor& executor_ = host_.executor().loop();
  const env::Lane lane_ = host_.lane();
  const NodeId self_ = host_.self();
  etcd::StoreApis& apis_;
  const env::Duration timeout_;
  const std::shared_ptr<Shared> shared_;
  std::set<std::string> fronted_kinds_;
  std::map<GroupId, Verdict> verdicts_;  // on the main loop
  http::Sites sites_;
  relay::Bridge bridge_;
  TokenExchange tokens_;
  CopyGuide copy_guide_{*this};
  relay::CallForwarder forwarder_, to_copies_;
};

}  // namespace cairn::router

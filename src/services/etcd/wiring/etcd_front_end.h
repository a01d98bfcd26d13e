// EtcdFrontEnd: serves the stores of etcd's kind to clients. It keeps a StoreApi for each open group,
// and has what they share. The process runs it, and so do the members of a simulated cluster.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/cluster/member/group_observer.h"
#include "src/cluster/member/host_view.h"
#include "src/cluster/version/version.h"
#include "src/env/env.h"
#include "src/net/http/server.h"
#include "src/services/etcd/json/json_gateway.h"
#include "src/services/etcd/wiring/store_api.h"
#include "src/services/etcd/wiring/store_router.h"
#include "src/store/mvcc/observer_list.h"

namespace cairn::etcd {

class UserCopies;

// For http::Options::site_field.
inline constexpr std::string_view kStoreField = "cairn-store";

struct EtcdFrontEndOptions {
  NodeId self;
  version::Range speaks;
  auth::LoginOptions login;
  ApiOptions api;
  bool json_gateway = true;
  // Where clients reach a named store through a member, as far as this is known. Lanes call it.
  std::function<std::vector<std::string>(NodeId, const placement::StoreRecord&)> client_urls = {};
  // A client has got a whole backup of this store. Lanes call it.
  std::function<void(GroupId)> backup_sent = [](GroupId) {};
  // Adds to /metrics of the default store.
  std::function<void(frontend::MetricsText*)> more_metrics = [](frontend::MetricsText*) {};
};

class EtcdFrontEnd final : private member::GroupObserver {
 public:
  // Registers the services with `http`. `host` and `http` must outlive this object, and the loop must
  // not run in between. Fails if the options for logins name files that cannot be used.
  static Result<std::unique_ptr<EtcdFrontEnd>> Make(const env::Env& env, member::HostView& host,
                                                    http::Server& http,
                                                    const EtcdFrontEndOptions& options);
  EtcdFrontEnd(const EtcdFrontEnd&) = delete;
  EtcdFrontEnd& operator=(const EtcdFrontEnd&) = delete;
  ~EtcdFrontEnd();

  // The default store's API. Null if its group could not be opened again; the process then restarts.
  StoreApi* first();
  // Null: the group has no API here.
  StoreApi* Find(GroupId group);
  // Checks passwords by the users of a group of any kind. It must not outlive the group.
  std::unique_ptr<auth::Login> LoginFor(member::GroupMember& group) const;
  // Runs `extend` for that API now, and whenever it is made anew.
  void ExtendFirst(std::function<void(StoreApi&)> extend);
  // The same for the API of every store.
  void ExtendAll(std::function<void(StoreApi&)> extend);

  // A kind of store whose clients talk to another service first. That service gives the store's name
  // to a site of its own, and passes calls on with StoreRouter::to_copies. The groups of the kind get
  // a StoreApi, which no client reaches directly.
  struct FrontedKind {
    // KeysElsewhere::server is filled in here.
    std::function<KeysElsewhere(member::GroupMember&)> elsewhere;
    std::function<void(StoreApi&)> extend;
    // Part of Stop.
    std::function<void()> end_streams;
  };
  void AddFrontedKind(const std::string& kind, FrontedKind fronted);
  // Ends the APIs of that kind. Call it before anything that they refer to is destroyed.
  void RemoveFrontedKind(const std::string& kind);
  UserCopies& user_copies() { return *user_copies_; }
  StoreRouter& router() { return router_; }
  http::Server& http() { return http_; }
  const Limits& limits() const { return options_.api.limits; }
  const std::shared_ptr<Budgets>& budgets() const { return budgets_; }

  // Like GroupMember::replica_observers, for the default store. They stay when it opens anew.
  mvcc::ObserverList<>& replica_observers() { return replica_observers_; }
  const DurationHistogram& syncs() const { return syncs_; }
  // Negative: no limit.
  int64_t QuotaOf(GroupId group) const;
  member::StoreDefaults::Quota LimitOf(GroupId group) const;
  // Whether this copy still lacks writes from before it was opened.
  bool CatchesUp(GroupId group) const;

  // Serves /health, /metrics and similar endpoints on another server too.
  void ServeEndpoints(http::Server& server);
  // Call this before the process exits. It gives back the calls of other members, and ends streams, so
  // that their clients go to another member. `done` runs in a later turn, by about `deadline`.
  void Stop(env::Time deadline, env::Task done);

 private:
  EtcdFrontEnd(const env::Env& env, member::HostView& host, http::Server& http,
               const EtcdFrontEndOptions& options);

  void OnOpened(member::GroupMember& group) override;
  void OnClosing(member::GroupMember& group) override;
  void OnStoresChanged() override;
  bool HasOpenCalls(member::GroupMember& group) override;

  void SetQuota(StoreApi& api) const;
  StoreApi::Surroundings SurroundingsOf(member::GroupMember& group);
  std::vector<membership::Member> CopiesOf(member::GroupMember& group) const;

  const env::Env env_;
  member::HostView& host_;
  http::Server& http_;
  const EtcdFrontEndOptions options_;
  std::unique_ptr<auth::Logins> logins_;
  const std::shared_ptr<Budgets> budgets_;
  DurationHistogram syncs_{ApiStats::kDiskBounds};
  std::vector<std::function<void(StoreApi&)>> extensions_, extensions_of_all_;
  mvcc::ObserverList<> replica_observers_;
  std::map<std::string, FrontedKind> fronted_;
  StoreApis apis_;
  StoreRouter router_;
  std::unique_ptr<UserCopies> user_copies_;
  const std::shared_ptr<frontend::SliceQueue> slices_;  // the gateway's
  std::optional<JsonGateway> gateway_;
  env::TimerId stop_timer_;
};

}  // namespace cairn::etcd

// EtcdFrontEnd: serves the stores of etcd's kind to clients. It keeps a StoreApi for each open group,
// and has what they share. The process runs it, and so do the members of a simulated cluster.
//
// Each loop has one, for its own groups. That of the first group's loop owns the others.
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
#include "src/env/routine.h"
#include "src/net/http/server.h"
#include "src/services/etcd/json/json_gateway.h"
#include "src/services/etcd/wiring/store_api.h"
#include "src/services/router/store_router.h"
#include "src/store/mvcc/observer_list.h"

namespace cairn::traffic {
class Meter;
}
namespace cairn::users {
class UserCopies;
}

namespace cairn::router {

// For http::Options::site_field.
inline constexpr std::string_view kStoreField = "cairn-store";

// Collects figures for /metrics, and gives them to `done`, at once or later.
using MoreMetrics =
    std::function<void(std::function<void(const frontend::MetricsText& more)> done)>;

struct EtcdFrontEndOptions {
  NodeId self;
  version::Range speaks;
  auth::LoginOptions login;
  etcd::ApiOptions api;
  bool json_gateway = true;
  // Where clients reach a named store through a member, as far as this is known. Any loop calls it.
  std::function<std::vector<std::string>(NodeId, const placement::StoreRecord&)> client_urls = {};
  // A client has got a whole backup of this store. Any loop calls it.
  std::function<void(GroupId)> backup_sent = [](GroupId) {};
  // For the default store, on its loop. It must also call http::Sites::RefreshStats, and AddMetrics
  // on each loop. Null: the page has no figures of other stores and loops.
  MoreMetrics more_metrics = nullptr;
  traffic::Meter* meter = nullptr;  // may be null; it outlives the server
};

class EtcdFrontEnd final : private member::GroupObserver {
 public:
  // Registers the services with `http`, and returns the first loop's. Call it before the loops start.
  // `host` and `http` must outlive the result, and no loop may run in between. Fails if the options
  // for logins name files that cannot be used.
  static Result<std::unique_ptr<EtcdFrontEnd>> Make(const env::Env& env, member::HostView& host,
                                                    http::Server& http,
                                                    const EtcdFrontEndOptions& options);
  EtcdFrontEnd(const EtcdFrontEnd&) = delete;
  EtcdFrontEnd& operator=(const EtcdFrontEnd&) = delete;
  ~EtcdFrontEnd();

  // Any loop may ask for the address.
  EtcdFrontEnd& On(env::Lane loop) const;

  traffic::Meter* meter() const { return options_.meter; }

  // Null: the group has no API on this loop.
  etcd::StoreApi* Find(GroupId group);
  // Checks passwords by the users of a group of any kind and loop. It must not outlive the group.
  std::unique_ptr<auth::Login> LoginFor(member::StoreCopy& group) const;
  // Call these two before the loops start. `extend` runs for the default store's API now, and on its
  // loop whenever it is made anew.
  void ExtendFirst(std::function<void(etcd::StoreApi&)> extend);
  // The same for the API of every store. So it may run on several loops at once.
  void ExtendAll(std::function<void(etcd::StoreApi&)> extend);

  // A kind of store whose clients talk to another service first. That service gives the store's name
  // to a site of its own, and passes calls on with StoreRouter::to_copies. The groups of the kind get
  // a StoreApi, which no client reaches directly. Each loop needs the kind, and such a site.
  struct FrontedKind {
    // KeysElsewhere::server is filled in here.
    std::function<etcd::KeysElsewhere(member::KeyStoreCopy&)> elsewhere;
    std::function<void(etcd::StoreApi&)> extend;
    // Part of Stop.
    std::function<void()> end_streams;
  };
  void AddFrontedKind(const std::string& kind, FrontedKind fronted);
  // Ends the APIs of that kind. Call it before anything that they refer to is destroyed.
  void RemoveFrontedKind(const std::string& kind);
  StoreRouter& router() { return router_; }
  http::Sites& http() { return router_.sites(); }
  const etcd::Limits& limits() const { return options_.api.limits; }
  const std::shared_ptr<etcd::Budgets>& budgets() const;

  // Negative: no limit.
  int64_t QuotaOf(GroupId group) const;
  member::StoreDefaults::Quota LimitOf(GroupId group) const;
  // Whether this copy still lacks writes from before it was opened.
  bool CatchesUp(GroupId group) const;
  // Of this loop's copies.
  void AddMetrics(frontend::MetricsText* page) const;

  // Serves /health, /metrics and similar endpoints on another server of the main loop too. Call it
  // before the loops start.
  void ServeEndpoints(http::Server& server);

  // ---- Only on the first loop

  // The default store's API. Null if its group could not be opened again; the process then restarts.
  etcd::StoreApi* first() { return Find(kFirstGroup); }
  users::UserCopies& user_copies() { return *user_copies_; }
  // Like StoreCopy::replica_observers, for the default store. They stay when it opens anew.
  mvcc::ObserverList<>& replica_observers() { return replica_observers_; }
  // Call this before the process exits. It gives back the calls of other members, and ends streams, so
  // that their clients go to another member. `done` runs in a later turn, by about `deadline`.
  void Stop(env::Time deadline, env::Task done);

 private:
  struct Shared;

  EtcdFrontEnd(std::shared_ptr<Shared> shared, member::HostView& host, http::Server& http);

  void OnOpened(member::StoreCopy& copy) override;
  void OnClosing(member::StoreCopy& copy) override;
  void OnStoresChanged() override;
  bool HasOpenCalls(member::StoreCopy& copy) override;

  void SetQuota(etcd::StoreApi& api) const;
  etcd::StoreApi::Surroundings SurroundingsOf(member::KeyStoreCopy& group);
  std::vector<membership::Member> CopiesOf(member::KeyStoreCopy& group) const;

  env::Routine<> StopAll(env::Time deadline);
  // The steps of Stop on each loop. True: other members still wait for answers.
  void Retire();
  bool HandOver();
  bool EndStreams();
  // Whether any loop has returned true by the deadline.
  env::Future<bool> OnAllLoops(env::Time deadline, bool (EtcdFrontEnd::*step)());

  const std::shared_ptr<Shared> shared_;
  const EtcdFrontEndOptions& options_;
  member::HostView& host_;
  std::map<std::string, FrontedKind> fronted_;
  etcd::StoreApis apis_;
  StoreRouter router_;

  // On the main loop.
  std::shared_ptr<frontend::SliceQueue> slices_;  // the gateway's
  std::optional<etcd::JsonGateway> gateway_;

  // On the first loop.
  mvcc::ObserverList<> replica_observers_;
  std::vector<std::unique_ptr<EtcdFrontEnd>> others_;
  std::unique_ptr<users::UserCopies> user_copies_;
  std::optional<env::Routine<>> stopping_;
};

}  // namespace cairn::router

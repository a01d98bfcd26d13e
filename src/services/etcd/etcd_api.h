// EtcdApi: registers all services of the etcd API for one store. The server answers
// UNIMPLEMENTED for all other methods.
#pragma once

#include <algorithm>
#include <cstdint>
#include <functional>
#include <list>
#include <memory>
#include <string>
#include <string_view>
#include <utility>

#include "src/base/check.h"
#include "src/env/time.h"
#include "src/net/http/server.h"
#include "src/services/etcd/api/api_stats.h"
#include "src/services/etcd/api/auth_service.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/declared_method.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/cluster_service.h"
#include "src/services/etcd/api/health/endpoints.h"
#include "src/services/etcd/api/health/health_service.h"
#include "src/services/etcd/api/health/metrics.h"
#include "src/services/etcd/api/kv/delete_limit.h"
#include "src/services/etcd/api/kv/kv_service.h"
#include "src/services/etcd/api/lease_service.h"
#include "src/services/etcd/api/limits.h"
#include "src/services/etcd/api/locks/election_service.h"
#include "src/services/etcd/api/locks/lock_claims.h"
#include "src/services/etcd/api/locks/lock_service.h"
#include "src/services/etcd/api/maintenance/backup_service.h"
#include "src/services/etcd/api/maintenance/hash_queue.h"
#include "src/services/etcd/api/maintenance/maintenance_service.h"
#include "src/services/etcd/api/parts.h"
#include "src/services/etcd/api/read_failures.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/etcd/api/watch/watch_service.h"
#include "src/services/etcd/state/request_expiry.h"
#include "src/services/frontend/catch_up.h"
#include "src/services/frontend/etcd/errors.h"
#include "src/services/frontend/etcd/metadata.h"
#include "src/services/frontend/freshness.h"
#include "src/services/frontend/quota.h"
#include "src/services/frontend/sliced_work.h"

namespace cairn::etcd {

// What whoever sets up the API can choose.
struct ApiOptions {
  Limits limits;
  std::string_view front_page = {};  // HTML for GET /; must outlive the API
  // For simulators of one store: it may switch its users on although the default store is open.
  bool users_in_open_cluster = false;
};

class EtcdApi {
 public:
  // `parts.server` must give the metadata of kMetadataNames. Everything that `parts` and
  // `monitored` refer to must outlive this object. When it is destroyed, the loop must no longer
  // run handlers or the replica's completions.
  EtcdApi(Parts parts, const ApiOptions& options, Monitored monitored)
      : parts_(std::move(parts)),
        limits_(options.limits),
        budgets_(parts_.budgets ? parts_.budgets : std::make_shared<Budgets>(limits_)),
        monitored_(std::move(monitored)),
        member_(parts_.self, parts_.cluster, parts_.replica),
        failures_(parts_.read_failed),
        callers_(parts_.directory, parts_.lessor, parts_.login, parts_.store_name),
        catch_up_(source()),
        freshness_(source(), catch_up_, limits_.serializable_max_staleness),
        methods_(parts_.server, parts_.executor, member_, callers_, catch_up_, freshness_,
                 limits_.request_timeout, budgets_->held, parts_.expects_leader,
                 frontend::Proposer(parts_.replica, parts_.elsewhere.propose)),
        quota_(quota_parts(), limits_.quota_backend_bytes),
        slices_(std::make_shared<frontend::SliceQueue>(parts_.executor)),
        delete_limit_(parts_.store, failures_, limits_, slices_),
        hashes_(parts_.store, member_, failures_, stats_, slices_),
        request_expiry_(parts_.executor, parts_.replica, parts_.machine.requests()),
        kv_(methods_, parts_.replica, parts_.machine, quota_, delete_limit_, freshness_,
            {parts_.store, member_, failures_, callers_, limits_.reader_timeout, slices_,
             budgets_->answers},
            limits_),
        lease_(methods_, callers_, parts_.replica, parts_.store, parts_.lessor, parts_.keeper,
               parts_.applier, member_, quota_, slices_, limits_),
        auth_(methods_, callers_, parts_.executor, parts_.store, parts_.directory, parts_.versions,
              parts_.login, member_, parts_.await_user_copies, parts_.cluster_is_open),
        cluster_(methods_, callers_, parts_.executor, parts_.replica, parts_.cluster, member_,
                 parts_.copies),
        maintenance_(methods_, callers_, parts_.replica, parts_.store, parts_.cluster,
                     parts_.alarms, member_, quota_, hashes_),
        backups_(methods_, callers_, parts_.executor, parts_.store, catch_up_, slices_,
                 limits_.reader_timeout, parts_.backup),
        watch_(methods_, callers_, parts_.executor, parts_.store, parts_.watch_hub, member_,
               failures_, catch_up_, parts_.server.options().max_sent_message_bytes(), limits_,
               *budgets_),
        claims_(inner_calls(), parts_.store, parts_.watch_hub, member_, failures_, slices_,
                budgets_->claims, parts_.elsewhere.await_turn),
        lock_(methods_, inner_calls(), claims_),
        election_(methods_, inner_calls(), claims_),
        health_(methods_, member_, parts_.alarms),
        endpoints_(parts_.executor, parts_.replica, parts_.store, parts_.alarms, member_,
                   monitored_, limits_, stats_, std::bind_front(&EtcdApi::Metrics, this)) {
    CHECK(std::ranges::equal(parts_.server.options().metadata, kMetadataNames),
          "the server does not give the metadata that the services read");
    parts_.directory.observers().Add(this, [this] { watch_.OnPermissionsChanged(); });
    // Large writes must leave room for small ones, as much as the largest write needs. They also
    // wait for flushes, because an overloaded store would stop all writes and linearizable reads.
    parts_.server.SetGatekeeper([this](std::string_view, size_t bytes) {
      return parts_.replica.HasRoomFor(bytes + limits_.max_request_bytes) &&
                     !parts_.store.flushes_behind()
                 ? OkStatus()
                 : EtcdError(Reason::kTooManyRequests);
    });
    endpoints_.Serve(parts_.server, options.front_page);
  }
  EtcdApi(const EtcdApi&) = delete;
  EtcdApi& operator=(const EtcdApi&) = delete;
  ~EtcdApi() {
    parts_.directory.observers().Remove(this);
    slices_->Close();
  }

  Methods& methods() { return methods_; }
  const Callers& callers() const { return callers_; }
  const frontend::CatchUp& catch_up() const { return catch_up_; }
  frontend::Quota& quota() { return quota_; }
  const ApiStats& stats() const { return stats_; }
  const std::shared_ptr<frontend::SliceQueue>& slices() const { return slices_; }
  // Whether work for a lock goes on, perhaps after the end of its call.
  bool has_claims() const { return claims_.size() > 0; }

  // Adds a call for operators. This store's users decide who may make it.
  void Serve(frontend::ServedCall call) {
    added_.emplace_back(methods_, callers_, std::move(call));
  }
  // Call this from the replica's observer.
  void OnReplicaChanged() {
    health_.OnReplicaChanged();
    kv_.OnReplicaChanged();
    watch_.OnReplicaChanged();
    lease_.OnReplicaChanged();
    maintenance_.OnReplicaChanged();
    claims_.OnReplicaChanged();
  }
  // Call this before the process exits. It ends all watch streams and the calls that wait for a
  // lock, so that their clients go to another member.
  void EndStreams() {
    watch_.EndAll(EtcdError(Reason::kStopped));
    claims_.EndAll(EtcdError(Reason::kStopped));
  }
  // Call this from the store's removal observer.
  void OnRemoval() {
    quota_.OnRemoval();
    kv_.OnRemoval();
    maintenance_.OnFilesChanged();
  }
  // Call this after each flush of the store.
  void OnFlush() {
    const mvcc::StoreStats store = parts_.store.stats();
    stats_.flush.Observe(store.last_flush);
    stats_.flush_wait.Observe(store.last_flush_wait);
    maintenance_.OnFilesChanged();
  }

 private:
  frontend::Source source() const {
    return {parts_.executor, parts_.replica, parts_.applier, limits_.election_timeout};
  }
  frontend::Quota::Parts quota_parts() const {
    return {.executor = parts_.executor,
            .replica = parts_.replica,
            .store = parts_.store,
            .alarms = parts_.alarms,
            .self = parts_.self,
            .store_name = parts_.store_name.empty() ? "default" : parts_.store_name,
            .alarm_timeout = limits_.request_timeout,
            .tell_of_growth = std::bind_front(&apply::Applier::TellOfGrowth, &parts_.applier),
            .other_way = parts_.elsewhere.propose};
  }
  InnerCalls inner_calls() const {
    http::Routes* const other = parts_.elsewhere.server;
    return {parts_.executor, other != nullptr ? *other : parts_.server, callers_};
  }
  std::string Metrics(const frontend::MetricsText& more) {
    stats_.reads = kv_.reads();
    return MetricsPage(parts_, monitored_, member_, quota_, stats_, more);
  }

  const Parts parts_;
  const Limits limits_;
  const std::shared_ptr<Budgets> budgets_;
  const Monitored monitored_;
  ApiStats stats_;
  // ---- Shared by the services.
  const ThisMember member_;
  const ReadFailures failures_;
  const Callers callers_;
  frontend::CatchUp catch_up_;
  frontend::Freshness freshness_;
  Methods methods_;
  frontend::Quota quota_;
  const std::shared_ptr<frontend::SliceQueue> slices_;
  DeleteLimit delete_limit_;
  HashQueue hashes_;
  RequestExpiry request_expiry_;
  // ---- The services.
  KvService kv_;
  LeaseService lease_;
  AuthService auth_;
  ClusterService cluster_;
  MaintenanceService maintenance_;
  BackupService backups_;
  WatchService watch_;
  LockClaims claims_;
  LockService lock_;
  ElectionService election_;
  HealthService health_;
  Endpoints endpoints_;
  std::list<DeclaredMethod> added_;
};

}  // namespace cairn::etcd

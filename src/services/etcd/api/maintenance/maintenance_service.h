// etcdserverpb.Maintenance without Snapshot, which is a service of its own.
#pragma once

#include <string_view>

#include "src/cluster/membership/cluster.h"
#include "src/net/http/server.h"
#include "src/replication/replica/replica.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/maintenance/defragmentation.h"
#include "src/services/etcd/api/maintenance/hash_queue.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/frontend/quota.h"
#include "src/store/alarm/alarms.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class MaintenanceService {
 public:
  MaintenanceService(Methods& methods, const Callers& callers, replica::Replica& replica,
                     mvcc::Store& store, const membership::Cluster& cluster,
                     const alarm::Alarms& alarms, const ThisMember& member,
                     const frontend::Quota& quota, HashQueue& hashes);
  MaintenanceService(const MaintenanceService&) = delete;
  MaintenanceService& operator=(const MaintenanceService&) = delete;

  // Call this after each flush of the store, and when its removed_revision() has advanced.
  void OnFilesChanged() { defragmentation_.OnProgress(); }
  // Call this from the replica's observer.
  void OnReplicaChanged();

 private:
  // Works without a leader and on a stopped member, because that is when people need the status.
  void GetStatus(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void AnswerStatus(http::UnaryCall& call);
  void Alarm(const http::CallInfo& info, std::string_view message, http::UnaryCall call);

  // Runs the handler if the caller has the role root, or if authentication is off.
  template <auto handler>
  void ForRoot(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void Defragment(std::string_view message, http::UnaryCall call);
  // Only the leader accepts this, as in etcd. Clients find the leader with Status.
  void MoveLeader(std::string_view message, http::UnaryCall call);
  // Accepts no version, as etcd does with all except the one before its own: there is none that the
  // whole cluster could return to. docs/operating/versions.md says when a member can. As in etcd
  // 3.6, there need not be a downgrade to cancel.
  void Downgrade(std::string_view message, http::UnaryCall call);
  void Hash(std::string_view message, http::UnaryCall call);
  void HashKv(std::string_view message, http::UnaryCall call);

  const Methods& methods_;
  const Callers& callers_;
  replica::Replica& replica_;
  mvcc::Store& store_;
  const membership::Cluster& cluster_;
  const alarm::Alarms& alarms_;
  const ThisMember& member_;
  const frontend::Quota& quota_;
  HashQueue& hashes_;
  Defragmentation defragmentation_;
};

}  // namespace cairn::etcd

// etcdserverpb.Lease: grant, revoke, keep alive, time to live, list.
//
// Grants and revocations go through the log. Only the leader knows when a lease ends, so it answers
// keep-alives and time to live (Replica::AskLeader). The list is a linearizable read.
//
// A keep-alive stream accepts any number of leases. Each answer has its lease's id and is sent when
// it is ready, not always in the order of the requests. One that must wait for the log does not
// delay the others.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/apply/applier.h"
#include "src/env/executor.h"
#include "src/net/http/server.h"
#include "src/replication/replica/replica.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/calls/open_streams.h"
#include "src/services/etcd/api/leader_loss.h"
#include "src/services/etcd/api/limits.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/frontend/quota.h"
#include "src/services/frontend/sliced_work.h"
#include "src/store/lease/keeper.h"
#include "src/store/lease/lessor.h"
#include "src/store/lease/query.h"
#include "src/store/mvcc/store.h"

namespace cairn::etcd {

class LeaseService {
 public:
  // Registers the methods with the server. This object must outlive their use by the server and the
  // replica.
  LeaseService(Methods& methods, const Callers& callers, replica::Replica& replica,
               const mvcc::Store& store, const lease::Lessor& lessor, const lease::Keeper& keeper,
               apply::Applier& applier, const ThisMember& member, frontend::Quota& quota,
               std::shared_ptr<frontend::SliceQueue> slices, const Limits& limits);
  LeaseService(const LeaseService&) = delete;
  LeaseService& operator=(const LeaseService&) = delete;
  ~LeaseService();

  // Call this when the replica's leader or health changes. Keep-alive streams whose clients require
  // a leader (`hasleader`) end when there has been none for a while.
  void OnReplicaChanged();

 private:
  class KeepAliveStream;
  class ListJob;
  class KeysJob;
  using Streams = OpenStreams<LeaseService, KeepAliveStream>;

  void Grant(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  std::unique_ptr<http::StreamHandler> KeepAlive(const http::CallInfo& info, http::StreamCall call);
  void Revoke(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void TimeToLive(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void Leases(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void List(const CallerPtr& caller, http::UnaryCall call);
  std::string HeadOf(int64_t id, const lease::TimeToLive& found) const;
  void ReadKeys(int64_t id, const lease::TimeToLive& found, CallerPtr caller, env::Time deadline,
                http::UnaryCall call);
  void BetweenEntries(http::UnaryCall call, env::Task work);
  void DoBetweenEntries();

  const Methods& methods_;
  const Callers& callers_;
  replica::Replica& replica_;
  const mvcc::Store& store_;
  const lease::Lessor& lessor_;
  const lease::Keeper& keeper_;
  apply::Applier& applier_;
  const ThisMember& member_;
  frontend::Quota& quota_;
  const std::shared_ptr<frontend::SliceQueue> slices_;
  env::Executor& executor_;
  const Limits& limits_;
  std::shared_ptr<Streams> streams_;
  struct Waiting {
    http::UnaryCall call;
    env::Task work;
  };
  std::vector<Waiting> between_entries_;  // work of calls that wait for an entry's end
  LeaderLoss leader_loss_;
};

}  // namespace cairn::etcd

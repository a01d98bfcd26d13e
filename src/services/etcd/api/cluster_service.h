// etcdserverpb.Cluster: lists and changes the members. This service only checks the request itself.
// The leader decides whether the change is allowed (LeaderMembers).
#pragma once

#include <functional>
#include <string>
#include <string_view>
#include <vector>

#include "src/cluster/membership/cluster.h"
#include "src/env/routine.h"
#include "src/net/http/server.h"
#include "src/replication/replica/replica.h"
#include "src/services/etcd/api/calls/callers.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/this_member.h"
#include "src/store/command/command.h"

namespace cairn::etcd {

class ClusterService {
 public:
  using Copies = std::function<std::vector<membership::Member>()>;

  // The executor gives the time, which is a part of a new member's id. With `copies`, this is
  // a named store: it lists those members, and changes none.
  ClusterService(Methods& methods, const Callers& callers, env::Executor& executor,
                 replica::Replica& replica, const membership::Cluster& cluster,
                 const ThisMember& member, Copies copies);
  ClusterService(const ClusterService&) = delete;
  ClusterService& operator=(const ClusterService&) = delete;

 private:
  void MemberAdd(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void MemberRemove(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void MemberUpdate(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void MemberPromote(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  // Proposes a change of the configuration, if the caller has the role root. Such a change can no
  // longer be refused when it is applied, so this asks first.
  void Change(const http::CallInfo& info, command::Kind kind, std::string_view message,
              http::UnaryCall call);
  // A member that the change needs may just be starting. So a refusal for that reason counts only
  // when the deadline is near.
  env::Routine<> ProposeWithRetries(std::string command, env::Time deadline, http::UnaryCall call);
  void MemberList(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void AnswerMemberList(const CallerPtr& caller, http::UnaryCall& call);

  const Methods& methods_;
  const Callers& callers_;
  env::Executor& executor_;
  replica::Replica& replica_;
  const membership::Cluster& cluster_;
  const ThisMember& member_;
  const Copies copies_;
  uint64_t last_change_ = 0;
  env::RoutineSet<uint64_t> changes_;
};

}  // namespace cairn::etcd

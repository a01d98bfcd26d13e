// grpc.health.v1.Health: SERVING while this member works and knows a leader. The service name ""
// means the whole server. Check also knows names like "alarm/NOSPACE", which serve unless that alarm
// is raised. A member without a replica asks for those to answer a store's /health.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/calls/open_streams.h"
#include "src/services/etcd/api/this_member.h"
#include "src/store/alarm/alarms.h"

namespace cairn::etcd {

inline std::string HealthNameOf(alarm::Type type) { return "alarm/" + alarm::Name(type); }

class HealthService {
 public:
  HealthService(Methods& methods, const ThisMember& member, const alarm::Alarms& alarms);
  HealthService(const HealthService&) = delete;
  HealthService& operator=(const HealthService&) = delete;
  ~HealthService();

  // Sends the status to watching clients if it has changed. Call this when the replica's leader or
  // health changes.
  void OnReplicaChanged();

 private:
  class WatchStream;
  using Streams = OpenStreams<HealthService, WatchStream>;

  void Check(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  std::unique_ptr<http::StreamHandler> Watch(const http::CallInfo& info, http::StreamCall call);
  bool Serving() const { return member_.health().ok() && member_.has_leader(); }

  const ThisMember& member_;
  const alarm::Alarms& alarms_;
  std::shared_ptr<Streams> streams_;
};

}  // namespace cairn::etcd

// v3electionpb.Election: Campaign (lock_claims.h), Proclaim, Leader, Observe and Resign.
//
// The leader is the owner of the oldest key that begins with "NAME/", and the key's value is what
// it proclaims.
#pragma once

#include <memory>
#include <string_view>

#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/locks/inner_call.h"
#include "src/services/etcd/api/locks/lock_claims.h"

namespace cairn::etcd {

class ElectionService {
 public:
  // Registers the methods with the server. This object must outlive their use by the server.
  ElectionService(Methods& methods, InnerCalls inner_calls, LockClaims& claims);
  ElectionService(const ElectionService&) = delete;
  ElectionService& operator=(const ElectionService&) = delete;

 private:
  class Observer;

  void Campaign(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void Proclaim(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void Leader(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  std::unique_ptr<http::StreamHandler> Observe(const http::CallInfo& info, http::StreamCall call);
  void Resign(const http::CallInfo& info, std::string_view message, http::UnaryCall call);

  const InnerCalls inner_calls_;
  LockClaims& claims_;
};

}  // namespace cairn::etcd

// v3lockpb.Lock: Lock and Unlock (lock_claims.h).
#pragma once

#include <string_view>

#include "src/net/http/server.h"
#include "src/services/etcd/api/calls/methods.h"
#include "src/services/etcd/api/locks/inner_call.h"
#include "src/services/etcd/api/locks/lock_claims.h"

namespace cairn::etcd {

class LockService {
 public:
  // Registers the methods with the server. This object must outlive their use by the server.
  LockService(Methods& methods, InnerCalls inner_calls, LockClaims& claims);
  LockService(const LockService&) = delete;
  LockService& operator=(const LockService&) = delete;

 private:
  void Lock(const http::CallInfo& info, std::string_view message, http::UnaryCall call);
  void Unlock(const http::CallInfo& info, std::string_view message, http::UnaryCall call);

  const InnerCalls inner_calls_;
  LockClaims& claims_;
};

}  // namespace cairn::etcd

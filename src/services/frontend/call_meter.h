// Tells traffic::Meter of the gRPC calls for a store's data, and makes limited users wait.
#pragma once

#include <functional>
#include <string>
#include <string_view>

#include "src/env/executor.h"
#include "src/services/frontend/call_audit.h"

namespace cairn::traffic {
class Meter;
}

namespace cairn::frontend {

struct MeterHooks {
  // Whether the key may have a lease. Deleting such a key releases a lock, and so never waits.
  std::function<bool(std::string_view key)> may_be_lock;
  // For a site that must ask elsewhere who calls. The task runs in a later step.
  std::function<bool(const http::CallInfo&)> knows_caller = nullptr;
  std::function<void(const http::CallInfo&, env::Task then)> learn_caller = nullptr;
};

// `meter` may be null. It and `executor` outlive the server. The functions are used while `site` lives.
void MeterCalls(http::Site& site, env::Executor& executor, traffic::Meter* meter,
                const AuditedStore& store, MeterHooks hooks);

// A stream's client keeps this lease alive, so `cairn top` names it as the holder of the lease's locks.
void MeterKeepAlive(http::CallRef call, int64_t lease);

// The cluster's name for a caller of this store. A store's own user is NAME@STORE, and has no limit.
std::string UserOfCluster(std::string_view store, std::string_view caller);

}  // namespace cairn::frontend

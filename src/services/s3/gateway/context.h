// GatewayContext: what all requests of a gateway share. It outlives them.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <array>
#include <list>
#include <memory>
#include <string>

#include "src/base/lifetime.h"
#include "src/env/log_limit.h"
#include "src/net/http/exchange.h"
#include "src/objects/chain/extents.h"
#include "src/services/frontend/traffic/pass.h"
#include "src/services/s3/gateway/dispatch.h"
#include "src/services/s3/gateway/gateway.h"
#include "src/services/s3/gateway/hash_queue.h"
#include "src/services/s3/gateway/transfers.h"
#include "src/services/s3/protocol/signature.h"

namespace cairn::s3 {

struct KnownSecret {
  std::string secret;
  uint64_t serial = 0;
  std::string user = {};  // for the audit log, and for its limit
};

struct GatewayContext {
  env::Executor& executor;
  objects::Client& client;
  objects::Session& session;
  objects::Extents& extents;
  const GatewayOptions options;

  // By the id of an access key. It holds only keys that the store has had. It grants nothing: the
  // store judges the key again with each read and write.
  absl::flat_hash_map<std::string, KnownSecret> secrets = {};
  Verifier verifier{options.region};
  bool awaits_initial_key = !options.initial_key.empty();
  http::AnswerFields fields = {};  // kept for its memory
  Transfers transfers{executor, options.memory_bytes, options.memory, options.memory_timeout};
  traffic::Turns turns{executor};
  const http::Server* server = nullptr;  // set before the first request
  HashWorkers hash_workers{executor, options.hash_workers};
  // Those whose commit has no outcome yet. Their client may be gone.
  std::list<std::shared_ptr<objects::Upload>> committing = {};
  size_t event_streams = 0;
  bool stopping = false;  // streams end, because they would never finish

  std::array<GatewayStats::Operation, kOperationRows.size()> counts = {};  // by Operation
  GatewayStats totals = {};  // without operations and connections
  env::LogLimit log_limit = {};
  Lifetime lifetime = {};

  std::string_view region() const {
    return options.region.empty() ? "us-east-1" : std::string_view(options.region);
  }
};

}  // namespace cairn::s3

// Writer: what a gateway or a worker needs to use objects. It all belongs to one loop, and stays
// while the store is away.
#pragma once

#include "src/env/env.h"
#include "src/objects/chain/extents.h"
#include "src/objects/client/client.h"
#include "src/objects/client/session.h"

namespace cairn::objects {

struct Port;

struct Writer {
  env::Env env;  // on a member, without TLS
  Client& client;
  Session& session;
  Extents& extents;
  Port* port = nullptr;  // for calls to data ports
};

}  // namespace cairn::objects

// What a service's pages in the console ask the member (docs/operating/status.md#the-console). The
// process finds out who calls, and writes the audit log. The service judges the rights.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "src/base/json.h"
#include "src/base/status.h"
#include "src/base/text.h"
#include "src/cluster/member/store_handle.h"
#include "src/env/routine.h"
#include "src/store/auth/directory.h"

namespace cairn::objects {
class Node;
}

namespace cairn::console {

struct ConsoleRequest {
  // Takes the parameters of a form's body. False: it is malformed.
  bool Parse(std::string_view form);
  // Empty or 0 if it is missing. The audit log gets `target` and `key`.
  std::string Get(std::string_view name) const;
  uint64_t Number(std::string_view name) const;
  // The user as named stores know it. Nobody unless the cluster is closed.
  auth::Caller InStores() const;

  auth::Caller user;     // nobody while users are off
  uint64_t user_id = 0;  // not 0: the cluster is closed
  bool root = false;     // everybody, while users are off
  std::string peer;
  bool tls = false;
  env::Time deadline;
  std::map<std::string, std::string, std::less<>> parameters;
};

// Gives JSON, and ends by about the deadline.
using ConsoleAnswer = env::Routine<Result<std::string>>;

// Each loop has its own, for the services that live there.
class ConsoleCalls {
 public:
  // It runs on the loop of `host`. It and the request outlive the routine.
  using Handler = std::function<ConsoleAnswer(const ConsoleRequest&)>;
  struct Call {
    Handler handler;
    bool changes;
  };

  explicit ConsoleCalls(member::HostView& its_host) : host(its_host) {}
  void AddRead(const char* name, Handler handler) { all[name] = {std::move(handler), false}; }
  void AddChange(const char* name, Handler handler) { all[name] = {std::move(handler), true}; }

  member::HostView& host;
  objects::Node* objects = nullptr;  // set on the loop of `files`, if this member has a gateway
  std::map<std::string, Call, std::less<>> all;
};

Status NoRight(std::string_view what);

// StoreHandle::Read for the store with this name and kind. `read` runs on that store's loop.
ConsoleAnswer ReadStore(member::HostView& host, std::string name, std::string_view kind,
                        env::Time deadline,
                        std::function<Result<std::string>(member::StoreCopy&)> read);

}  // namespace cairn::console

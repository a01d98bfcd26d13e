// What a service's pages in the console ask the member (docs/operating/status.md#the-console). The
// process finds out who calls, keeps root's calls for root, and writes the audit log. The service
// judges the permissions that depend on what a call names.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "src/base/audit.h"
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

// The levels of docs/reference/rights.md. The process checks kUser and kRoot. The others depend on
// the target, so the handler or its store must check them.
enum class Level : uint8_t { kUser, kRead, kWrite, kWhole, kRoot };

// The one declaration of a call. tools/declared_pages.py makes its row in rights.md from it.
struct ConsoleCall {
  std::string_view name;
  std::string_view parameters;  // of the form, with blanks between; the handler gets no others
  Level level;
  audit::Kind audited_as;  // if it has, or may have, succeeded
};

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
  struct Entry {
    ConsoleCall call;
    Handler handler;
  };

  explicit ConsoleCalls(member::HostView& its_host) : host(its_host) {}
  void Add(const ConsoleCall& call, Handler handler) {
    all[call.name] = {call, std::move(handler)};
  }

  member::HostView& host;
  objects::Node* objects = nullptr;  // set on the loop of `files`, if this member has a gateway
  std::map<std::string_view, Entry> all;
};

Status NoRight(std::string_view what);

// StoreHandle::Read for the store with this name and kind. `read` runs on that store's loop.
ConsoleAnswer ReadStore(member::HostView& host, std::string name, std::string_view kind,
                        env::Time deadline,
                        std::function<Result<std::string>(member::StoreCopy&)> read);

}  // namespace cairn::console

// Tells the audit log and frontend::Strangers of the gRPC calls of a store. The JSON gateway makes
// such calls too. Handlers need to know of it only if they answer inside a stream's messages.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>

#include "src/base/audit.h"
#include "src/net/http/server.h"
#include "src/services/frontend/call.h"

namespace google::protobuf {
class Message;
}
namespace cairn::http {
class Site;
}

namespace cairn::frontend {

struct DeclaredCall {
  const CallSpec* spec = nullptr;
  const google::protobuf::Message* request_type = nullptr;  // null: the request is no such message
};
using DeclaredCalls = std::map<std::string_view, DeclaredCall>;  // by path

struct AuditedStore {
  struct Who {
    std::string user = {};
    bool may_administer = false;
  };
  // A sharded store has two sites. Its gateway tells of keys and leases, and its root of the rest.
  enum class Part : uint8_t { kWhole, kGateway, kRoot };

  std::string name;
  Part part = Part::kWhole;
  // Whether the call needs no user. It must be cheap.
  std::function<bool(const http::CallInfo&)> is_open;
  std::function<Who(const http::CallInfo&)> identify;
  const DeclaredCalls* declared = nullptr;  // only a gateway needs none
};

// For a call for data, such as KV/Put.
std::string_view FirstKeyOfCall(std::string_view call, std::string_view message);

// The functions are used until the observer of `site` is removed.
void AuditCalls(http::Site& site, AuditedStore store);

// Tells of one request inside a stream, as a refusal or as access to data. `step` may be empty.
void AuditStep(http::CallRef call, std::string_view step, std::string_view key,
               const Status& outcome);
// Adds to the line of a call that is not answered yet.
void AuditDetails(http::CallRef call, audit::Details details);

}  // namespace cairn::frontend

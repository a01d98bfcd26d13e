// The parts that the verbs of `cairn key`, `bucket`, `disk`, `node` and `objects` have in common.
#pragma once

#include <absl/time/time.h>

#include <map>
#include <string>
#include <vector>

#include "proto/cairn/monitor.pb.h"
#include "proto/cairn/objects.pb.h"
#include "src/base/invalid.h"
#include "src/base/status.h"
#include "src/base/text.h"
#include "src/cluster/monitor/words.h"
#include "src/objects/catalog/limits.h"
#include "src/services/frontend/client/output.h"
#include "src/services/frontend/command.h"
#include "src/services/objects/calls.h"

namespace cairn::objects {

using client::Printed;
using frontend::Invocation;
using frontend::RootClient;

inline constexpr frontend::Flag kEndpointUrlFlag = {
    "endpoint-url", "URLS",
    "S3's gateways, with commas; default: AWS_ENDPOINT_URL, or the client file's"};

template <auto Run>
Result<int> AsRoot(const Invocation& call) {
  const auto cluster = call.connect();
  return client::Finish(cluster.ok() ? Run(**cluster, call) : cluster.status());
}

// These serve `ls`, `status` and the question of `rm`. So they show only what the operands name.
inline bool IsChosen(const Invocation& call, size_t operand, const std::string& name) {
  return operand >= call.operands.size() || call.operands[operand] == name;
}
inline Printed ShowChosen(const Invocation& call, const std::vector<std::string>& objects,
                          const std::string& table) {
  const std::string noun(call.command->name);
  if (call.Is("ls")) return call.On("json") ? client::JsonList(noun + "s", objects) : table;
  if (!objects.empty()) return call.On("json") ? Join(objects, "\n") + "\n" : table;
  return Status(StatusCode::kNotFound, "there is no " + noun + " " +
                                           Quoted(Join(call.operands, " ")) + "; see `cairn " +
                                           noun + " ls`");
}

// Sends a change once, to a member that has just answered the read `probe`.
template <class Request, class Reply, class Probe = decltype(calls::kFigures)>
Result<Reply> Change(RootClient& cluster, const frontend::Call<Request, Reply>& call,
                     const std::type_identity_t<Request>& request,
                     const Probe& probe = calls::kFigures) {
  if (const auto found = cluster.Ask(probe); !found.ok()) return found.status();
  Result<Reply> reply = cluster.Tell(call, request);
  const StatusCode code = reply.status().code();
  if (code != StatusCode::kUnavailable && code != StatusCode::kDeadlineExceeded) return reply;
  return Status(code, reply.status().message() + "; the change may still be made");
}

// `refusals` explain the outcomes that the write can have.
inline Status WriteAsOperator(RootClient& cluster, const catalogpb::Write& write,
                              const std::map<catalogpb::Outcome, std::string>& refusals) {
  const auto reply = Change(cluster, calls::kWrite, write);
  if (!reply.ok() || reply->outcome() == catalogpb::OK) return reply.status();
  const auto known = refusals.find(reply->outcome());
  return {StatusCode::kFailedPrecondition,
          known != refusals.end() ? known->second
                                  : "it is refused: " + catalogpb::Outcome_Name(reply->outcome())};
}

inline Status CheckOwnName(const char* what, const std::string& name) {
  if (!name.empty() && name.size() <= kMaxNameBytes && monitor::Printable(name) == name)
    return OkStatus();
  return Invalid(std::string(what) + " must be printable, and have 1 to " +
                 std::to_string(kMaxNameBytes) + " bytes");
}

inline std::string DayOf(int64_t unix_ms) {
  return absl::FormatTime("%Y-%m-%d", absl::FromUnixMillis(unix_ms), absl::UTCTimeZone());
}

}  // namespace cairn::objects

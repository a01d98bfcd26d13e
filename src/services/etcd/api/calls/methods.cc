#include "src/services/etcd/api/calls/methods.h"

#include <algorithm>

#include "src/services/etcd/api/calls/call_origin.h"
#include "src/services/frontend/etcd/metadata.h"

namespace cairn::etcd {
namespace {

// Unlike etcd's, our learners serve linearizable ranges. A learner that is still catching up would
// make its clients wait. After this time it sends them to another member, as etcd's learners do.
constexpr env::Duration kLearnersTimeout = env::milliseconds(500);

}  // namespace

env::Time Methods::Deadline(const http::CallInfo& info) const {
  return std::min(info.deadline, executor_.Now() + request_timeout_);
}

Methods::Timeout Methods::TimeoutOfRange(const http::CallInfo& info) const {
  const env::Time deadline = Deadline(info);
  if (!member_.may_lack_much()) [[likely]]
    return {deadline, OkStatus()};
  return {std::min(deadline, executor_.Now() + kLearnersTimeout), NotForLearners(info)};
}

Status Methods::Check(Needs needs, const http::CallInfo& info) const {
  if (needs == Needs::kNothing) return OkStatus();
  if (needs != Needs::kWorking && member_.is_learner()) [[unlikely]]
    return NotForLearners(info);
  if (const Status health = member_.health(); !health.ok()) [[unlikely]] {
    return health.code() == StatusCode::kDataLoss ? Corrupt(health) : Stopped(health);
  }
  if (RequiresLeader(info) && !member_.has_leader() && !expects_leader_()) return NoLeader();
  return OkStatus();
}

bool Methods::Identify(http::CallInfo* info) const {
  if (!catch_up_.done()) return false;
  Result<CallerPtr> caller = callers_.Of(*info);
  if (!caller.ok() || *caller == nullptr) return false;
  info->known = *std::move(caller);
  return true;
}

struct Methods::HeldCall {
  CallOrigin origin;
  std::string path;
  env::Time deadline;  // the client's
  std::unique_ptr<HeldRequest> request;
  http::UnaryHandler handler;
  http::UnaryCall call;

  void Run() {
    if (call.cancelled()) return;
    http::CallInfo info = origin.InfoFor(path);
    info.deadline = deadline;
    handler(info, request->bytes(), call);
  }
};

void Methods::Hold(Needs needs, AwaitsLeader awaits_leader, const http::CallInfo& info,
                   std::string_view message, http::UnaryCall call,
                   http::UnaryHandler handler) const {
  CallOrigin origin(info);
  auto request = HeldRequest::Hold(budget_, message, origin.bytes());
  if (request == nullptr) return call.Fail(TooMuchHeld());
  Timeout timeout =
      needs == Needs::kWorking ? TimeoutOfRange(info) : Timeout{Deadline(info), OkStatus()};
  const bool must_ask = !callers_.enabled() && HasLoggedIn(info) && awaits_leader != nullptr &&
                        awaits_leader(message);
  auto held =
      std::make_unique<HeldCall>(HeldCall{std::move(origin), std::string(info.path), info.deadline,
                                          std::move(request), std::move(handler), std::move(call)});
  freshness_.Await(timeout.deadline, /*serializable=*/!must_ask,
                   [this, must_ask, refusal = std::move(timeout.refusal),
                    held = std::move(held)](const Status& status) mutable {
                     // Other calls go on without a leader, by what this member knows.
                     if (!status.ok() && (must_ask || !catch_up_.done())) {
                       return held->call.Fail(refusal.ok() ? ToEtcdError(status) : refusal);
                     }
                     held->Run();
                   });
}

}  // namespace cairn::etcd

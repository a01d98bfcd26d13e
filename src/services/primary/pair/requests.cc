#include "src/services/primary/pair/requests.h"

#include <algorithm>
#include <utility>

#include "src/base/probe.h"

namespace cairn::primary {
namespace {

// Until then, a client that has closed its half is taken to wait for the answer.
constexpr env::Duration kHalfCloseTimeout = env::seconds(1);
// The same while other requests compete with its own.
constexpr env::Duration kBusyHalfCloseTimeout = env::milliseconds(100);
// After a client has given up, the newest requests go first for this long.
constexpr env::Duration kOverloadTime = env::seconds(1);

Reply UnknownOutcome(const Request& request) {
  return {Outcome::kUnknown,
          request.key.empty()
              ? "it is unknown whether the request has run. With an Idempotency-Key you could ask "
                "again safely"
              : "it is unknown whether the request has run; send it again with the same key"};
}

}  // namespace

// A request outlasts a takeover, but never its key.
Requests::Requests(env::Executor& executor, const PairOptions& options, env::Task on_waiting)
    : executor_(executor),
      options_(options),
      longest_wait_(std::min(2 * (options.lease_time + options.answer_timeout), kKeyLife / 2)),
      on_waiting_(executor, std::move(on_waiting)) {}

void Requests::Add(Request request) {
  if (auto objection = ObjectionTo(request.input, options_.save_line))
    return request.done(*std::move(objection));
  if (request.key.size() > kMaxKeyBytes) {
    return request.done({Outcome::kBadRequest, "an Idempotency-Key has at most " +
                                                   std::to_string(kMaxKeyBytes) + " bytes"});
  }
  if (open_ >= options_.max_open_requests || open_bytes_ >= options_.max_open_bytes)
    return request.done({Outcome::kTooMany, "too many requests are waiting; try again later"});
  while (!waiting_.empty() && waiting_.front()->done == nullptr) waiting_.pop_front();
  ++open_;
  if (!request.came) request.came = executor_.Now();
  open_bytes_ += request.input.size();
  const RequestPtr& added = waiting_.emplace_back(std::make_shared<Request>(std::move(request)));
  added->timer = executor_.Schedule(*added->came + longest_wait_, lifetime_.Guard([this, added] {
    Finish(*added, added->taken ? UnknownOutcome(*added) : Reply{Outcome::kUnavailable, obstacle_});
  }));
  on_waiting_.Request();
}

bool Requests::IsAbandoned(Request& request) const {
  const env::Time now = executor_.Now();
  const bool busy = open_ > 1 || now < overloaded_until_;
  return now - *request.came >= (busy ? kBusyHalfCloseTimeout : kHalfCloseTimeout) &&
         request.client_may_have_left && request.client_may_have_left();
}

RequestPtr Requests::Take() {
  while (!waiting_.empty()) {
    // Old requests are still dropped under overload, which shows that it goes on.
    Request& oldest = *waiting_.front();
    const bool overtakes = executor_.Now() < overloaded_until_ && waiting_.size() > 1 &&
                           oldest.done != nullptr && !IsAbandoned(oldest);
    if (overtakes) PROBE("pair", "a request overtakes older ones");
    RequestPtr request = std::move(overtakes ? waiting_.back() : waiting_.front());
    overtakes ? waiting_.pop_back() : waiting_.pop_front();
    if (request->done == nullptr) continue;
    // It may have gone on at another copy, and this request would undo a newer one.
    if (IsAbandoned(*request)) {
      overloaded_until_ = executor_.Now() + kOverloadTime;
      Finish(*request,
             {Outcome::kUnavailable, "the connection was closed while the request waited"});
      continue;
    }
    request->taken = true;
    return request;
  }
  return nullptr;
}

void Requests::Finish(Request& request, Reply reply) {
  if (request.done == nullptr) return;
  executor_.Cancel(request.timer);
  --open_;
  open_bytes_ -= request.input.size();
  const bool refused = reply.outcome == Outcome::kTooMany ||
                       reply.outcome == Outcome::kUnavailable ||
                       reply.outcome == Outcome::kNoLogin || reply.outcome == Outcome::kForbidden;
  if (refused && request.in_doubt) reply = UnknownOutcome(request);
  std::exchange(request.done, nullptr)(std::move(reply));
}

void Requests::Return(const RequestPtr& request, bool in_doubt) {
  request->taken = false;
  request->in_doubt = request->in_doubt || in_doubt;
  if (in_doubt && (request->key.empty() || request->passed_on))
    return Finish(*request, UnknownOutcome(*request));
  if (request->passed_on) return Finish(*request, {Outcome::kNotPrimary});
  waiting_.push_front(request);
  on_waiting_.Request();
}

void Requests::RefuseWaiting(bool all) {
  for (RequestPtr& request : std::exchange(waiting_, {})) {
    if (request->passed_on) {
      Finish(*request, {Outcome::kNotPrimary});
    } else if (all) {
      Finish(*request, {Outcome::kUnavailable, obstacle_});
    } else {
      waiting_.push_back(std::move(request));
    }
  }
}

}  // namespace cairn::primary

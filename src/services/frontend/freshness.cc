#include "src/services/frontend/freshness.h"

#include <algorithm>
#include <utility>

namespace cairn::frontend {
namespace {

constexpr env::Duration kRetry = env::milliseconds(20);
// Between questions that are shared.
constexpr env::Duration kSharedEvery = env::milliseconds(5);

}  // namespace

bool Freshness::Fresh() {
  if (!catch_up_.done()) [[unlikely]]
    return false;
  if (most_age_ == env::Duration(0)) return true;
  if (!as_of_) return false;
  const env::Duration age = source_.executor.BootTime() - *as_of_;
  if (age > most_age_) return false;
  // This only asks ahead. If it fails, a reader soon asks for itself, and gets the error.
  if (age > most_age_ / 2 && !asking_ && source_.has_leader()) {
    asking_ = true;
    Await(source_.executor.Now() + most_age_, false, [this](const Status&) { asking_ = false; });
  }
  return true;
}

void Freshness::Await(env::Time deadline, bool serializable, Done done) {
  if (serializable && !source_.has_leader()) {
    if (catch_up_.done() || source_.executor.Now() >= deadline)
      return done(Status(StatusCode::kUnavailable, Reason::kNoLeader, "no leader"));
    // A leader may still appear. If not, the local state will soon be accepted.
    source_.executor.Schedule(source_.executor.Now() + kRetry,
                              lifetime_.Guard([this, deadline, done = std::move(done)]() mutable {
                                if (Fresh()) return done(OkStatus());
                                Await(deadline, true, std::move(done));
                              }));
    return;
  }
  if (most_age_ == env::Duration(0)) {
    return source_.replica.ReadIndex(deadline, std::move(done));
  }
  const env::Time asked = source_.executor.BootTime();
  source_.replica.ReadIndex(deadline,
                            [this, asked, done = std::move(done)](const Status& status) mutable {
                              // Use the time of the question, not of the answer. Writes
                              // acknowledged in between may be missing.
                              if (status.ok()) as_of_ = std::max(as_of_.value_or(asked), asked);
                              done(status);
                            });
}

void Freshness::AwaitWithOthers(env::Time deadline, Done done) {
  waiting_.push_back({deadline, std::move(done)});
  if (waiting_.size() > 1) return;  // the first one has seen to it
  const env::Time now = source_.executor.Now();
  if (now >= next_shared_) return AskForAll();
  source_.executor.Schedule(next_shared_, lifetime_.Guard([this] { AskForAll(); }));
}

void Freshness::AskForAll() {
  next_shared_ = source_.executor.Now() + kSharedEvery;
  const env::Time deadline = std::ranges::max_element(waiting_, {}, &Waiting::deadline)->deadline;
  Await(deadline, /*serializable=*/false,
        [waiting = std::exchange(waiting_, {})](const Status& status) mutable {
          for (Waiting& each : waiting) each.done(status);
        });
}

}  // namespace cairn::frontend

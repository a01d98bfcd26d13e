#include "src/services/etcd/api/calls/agreement.h"

#include <algorithm>
#include <utility>

#include "src/services/frontend/etcd/errors.h"

namespace cairn::etcd {
namespace {

// How long a call waits, and how often it polls.
constexpr env::Duration kTimeout = env::seconds(5);
constexpr env::Duration kAgreementPollInterval = env::milliseconds(50);

}  // namespace

Status Agreement::Check(version::Version needed) const {
  return ToEtcdError(versions_.Check(needed));
}

void Agreement::Await(env::Time deadline, Done done) {
  if (reached()) return done(OkStatus());
  waiting_.push_back({std::min(deadline, executor_.Now() + kTimeout), std::move(done)});
  PollLater();
}

void Agreement::PollLater() {
  if (waiting_.empty() || timer_.waiting()) return;
  timer_.After(kAgreementPollInterval, [this] { Poll(); });
}

void Agreement::Poll() {
  const Status status = Check();
  for (Waiting& each : std::exchange(waiting_, {})) {
    if (status.ok() || each.until <= executor_.Now()) {
      each.done(status);
    } else {
      waiting_.push_back(std::move(each));
    }
  }
  PollLater();
}

}  // namespace cairn::etcd

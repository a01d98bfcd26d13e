#include "src/services/primary/lease.h"

#include <utility>

#include "src/services/primary/operations.h"

namespace cairn::primary {
namespace {

// The more often, the longer an election may take before the lease's time is used up.
constexpr int kKeepAlivesPerLease = 10;

// Calls a copy, because the event may destroy its lease.
template <class Event>
void Fire(const Event& event, const auto&... arguments) {
  const Event copy = event;
  if (copy) copy(arguments...);
}

}  // namespace

Lease::Lease(Store& store, env::Duration time, Events events)
    : store_(store),
      events_(std::move(events)),
      time_(time),
      confirmed_(store.executor().BootTime()),
      last_sent_(confirmed_) {
  // If the request is carried out twice, the other lease has no keys and ends by itself.
  pb::LeaseGrantRequest request;
  request.set_ttl(time / env::seconds(1));
  calls_.push_back(store_.Call("/etcdserverpb.Lease/LeaseGrant", request.SerializeAsString(),
                               [this](const Result<std::string>& answer) { OnGranted(answer); }));
}

void Lease::OnGranted(const Result<std::string>& answer) {
  if (!answer.ok()) return Fire(events_.refused, answer.status());
  const auto grant = Parsed<pb::LeaseGrantResponse>(*answer);
  if (!grant.ok() || grant->ttl() <= 0) return Fire(events_.refused, MalformedResponse());
  id_ = grant->id();
  cluster_ = grant->header().cluster_id();
  time_ = env::seconds(grant->ttl());
  KeepAliveLater();
  Fire(events_.granted);
}

// A keep-alive does not wait for the one before, which may hang at a member that is cut off.
void Lease::KeepAliveLater() {
  env::Executor& executor = store_.executor();
  const env::Duration wait = last_sent_ + time_ / kKeepAlivesPerLease - executor.BootTime();
  timer_.At(executor.NowExact() + wait, [this] {
    last_sent_ = store_.executor().BootTime();
    pb::LeaseKeepAliveRequest request;
    request.set_id(id_);
    calls_.push_back(store_.Call("/etcdserverpb.Lease/LeaseKeepAlive", request.SerializeAsString(),
                                 [this, sent = last_sent_](const Result<std::string>& answer) {
                                   OnKeptAlive(sent, answer);
                                 }));
    // An answer to an older one would come after the lease's time.
    if (calls_.size() > size_t{kKeepAlivesPerLease}) calls_.pop_front();
    KeepAliveLater();
  });
}

void Lease::OnKeptAlive(env::Time sent, const Result<std::string>& answer) {
  const auto response = answer.ok() ? Parsed<pb::LeaseKeepAliveResponse>(*answer) : answer.status();
  if (!response.ok() || response->ttl() <= 0) {
    Stop();
    return response.ok() ? Fire(events_.ended) : Fire(events_.refused, response.status());
  }
  if (sent <= confirmed_) return;
  confirmed_ = sent;
  cluster_ = response->header().cluster_id();
  if (sent == last_sent_) calls_.clear();
  Fire(events_.renewed);
}

void Lease::Stop() {
  timer_.Cancel();
  calls_.clear();
}

Pending Revoke(Store& store, int64_t lease, env::Task done) {
  pb::LeaseRevokeRequest request;
  request.set_id(lease);
  auto on_answer = [&store, done = std::move(done)](const Result<std::string>& answer) mutable {
    // It may have ended already, also by an earlier try of this call.
    if (!answer.ok() && answer.status().code() != StatusCode::kNotFound)
      store.tell()("cannot revoke its lease, which will expire instead: " +
                   answer.status().message());
    done();
  };
  return store.Call("/etcdserverpb.Lease/LeaseRevoke", request.SerializeAsString(),
                    std::move(on_answer));
}

}  // namespace cairn::primary

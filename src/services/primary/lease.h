// Lease: gets a lease from a store, and keeps it alive. It knows until when the lease certainly lasts.
#pragma once

#include <cstdint>
#include <deque>
#include <functional>

#include "src/env/timer.h"
#include "src/services/primary/store.h"

namespace cairn::primary {

class Lease {
 public:
  // Each may destroy the lease.
  struct Events {
    std::function<void()> granted;
    std::function<void()> renewed;               // lasts_until() has moved
    std::function<void()> ended;                 // as the store says; the last event
    std::function<void(const Status&)> refused;  // likewise the last one
  };

  // `time` is in whole seconds. Its destruction only stops keeping the lease alive.
  Lease(Store& store, env::Duration time, Events events);

  int64_t id() const { return id_; }  // 0 until it is granted
  // The id of the cluster that has confirmed it last. A restore keeps leases, and may change this.
  uint64_t cluster() const { return cluster_; }
  env::Duration time() const { return time_; }  // the store may grant more than was asked for
  // On the clock of Executor::BootTime. It counts from when the last answered request was sent.
  env::Time lasts_until() const { return confirmed_ + time_; }

 private:
  void OnGranted(const Result<std::string>& answer);
  void KeepAliveLater();
  void OnKeptAlive(env::Time sent, const Result<std::string>& answer);
  void Stop();

  Store& store_;
  const Events events_;
  env::Duration time_;
  int64_t id_ = 0;
  uint64_t cluster_ = 0;
  env::Time confirmed_;
  env::Time last_sent_;
  std::deque<Pending> calls_;  // the newest ones
  env::Timer timer_{store_.executor()};
};

// Ends a lease, and so deletes its keys. `done` also runs if the store refuses.
Pending Revoke(Store& store, int64_t lease, env::Task done);

}  // namespace cairn::primary

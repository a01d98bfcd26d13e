// Store: calls one store of a cluster, through whichever of its endpoints answers.
//
// A call goes to the endpoint that answered last. If that fails or is slow, the same request also
// goes to the next one, until any of them answers. So each request must be safe to carry out twice,
// also long after its answer.
//
// Everything runs on the executor. No callback runs inside the call that takes it. A callback may
// destroy any Pending, but not the store.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <vector>

#include "src/base/retry.h"
#include "src/base/status.h"
#include "src/services/frontend/client/client.h"

namespace etcdserverpb {
class TxnRequest;
class TxnResponse;
class WatchCreateRequest;
class WatchResponse;
}  // namespace etcdserverpb

namespace cairn::primary {

// Takes one line for the person who runs the command.
using Tell = std::function<void(const std::string&)>;

// A call or a watch. Destroying it stops its callbacks. The store must outlive it.
using Pending = std::shared_ptr<void>;

class Store {
 public:
  // An error is one that asking again would not mend, such as a missing permission.
  template <class Response>
  using Done = absl::AnyInvocable<void(Result<Response>)>;

  // `lease_time` decides how soon an endpoint counts as slow. `dialer` outlives the store.
  Store(client::Dialer& dialer, env::Duration lease_time, Tell tell);
  Store(const Store&) = delete;
  Store& operator=(const Store&) = delete;
  ~Store();

  env::Executor& executor() const { return dialer_.env().executor; }
  const Tell& tell() const { return tell_; }
  client::Dialer& dialer() const { return dialer_; }
  // The one that has answered last.
  const membership::Url& endpoint() const { return clients_[current_]->endpoint(); }

  Pending Call(std::string path, std::string request, Done<std::string> done);
  Pending Txn(const etcdserverpb::TxnRequest& request, Done<etcdserverpb::TxnResponse> done);

  // After `on_end`, events may have been missed: read the keys again. A member without a leader
  // sends no events and no error. So a watch also ends when calls move to another endpoint, and its
  // owner must keep calling, as a Lease does.
  Pending Watch(const etcdserverpb::WatchCreateRequest& request,
                absl::AnyInvocable<void(etcdserverpb::WatchResponse&)> on_events, env::Task on_end);

 private:
  class Attempts;
  class Watcher;

  void OnAnswered(size_t endpoint, bool late);
  void OnLate(const EndpointErrors& errors);

  client::Dialer& dialer_;
  const env::Duration timeout_;
  const Tell tell_;
  std::vector<std::unique_ptr<client::Client>> clients_;  // one for each endpoint
  size_t current_ = 0;
  std::vector<Watcher*> watchers_;
  // Those of watches that have ended. A client must not be destroyed within its own callback.
  std::vector<std::unique_ptr<client::Client>> retired_;
  env::TurnTask bury_;
  bool troubled_ = false;  // as last told
  env::Time quiet_until_{};
};

}  // namespace cairn::primary

// Link: one connection with its slots. Each slot makes one call at a time. A lost connection is
// replaced by one to the next endpoint. So is one whose token has become invalid, as soon as there
// is a new token.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "bench/load/login.h"
#include "bench/load/options.h"
#include "bench/load/requests.h"
#include "src/env/env.h"
#include "src/net/http/client/client.h"

namespace cairn::load {

class Link;

class LinkOwner {
 public:
  // The call of a slot has ended. The owner may start the slot's next call immediately.
  virtual void OnAnswer(Link& link, uint32_t slot, const Status& status,
                        std::string_view message) = 0;

 protected:
  ~LinkOwner() = default;
};

class Link final : private http::UnaryReceiver, private http::StreamReceiver {
 public:
  struct Slot {
    env::Time since;     // when the call was sent or due
    uint64_t item = 0;   // a batch of the preload, or a lease
    bool busy = false;   // a call is in flight
    bool reads = false;  // the call is a range
    bool again = false;  // its batch of the preload must be sent again
    // Waits for the connection, or after an error. The next tick starts its call.
    bool waits = false;
    bool refused = false;  // its call had a stale token and is made again
  };

  // Starts to connect immediately.
  Link(const env::Env& env, const Options& options, Login& login, LinkOwner& owner, size_t number);

  bool usable() const { return !lost_ && !stale_ && client_->open(); }
  // Reconnects if the connection has been lost for a short while. Returns true if it did.
  bool MaybeReconnect(env::Time now);
  // Whether the call failed because its token is no longer valid. Then the link is not usable until
  // it has a new token, and the call should be made again.
  bool MustLogInAgain(const Status& status);

  void Unary(http::ClientMethod method, std::string_view message, uint32_t slot);
  // Uses the connection's single keep-alive stream, for the lease in the slot's `item`.
  void KeepAlive(RequestMaker& requests, uint32_t slot);

  http::ClientMethod put, range, txn, grant, authenticate, call;
  std::vector<Slot> slots;

 private:
  void Open();
  void OnReply(uint64_t tag, const Status& status, std::string_view message) override;
  void OnMessage(std::string_view message) override;
  void OnDone(const Status& status) override;
  void Answer(uint32_t slot, const Status& status, std::string_view message);

  env::Env env_;
  const Options& options_;
  Login& login_;
  LinkOwner& owner_;
  const size_t number_;
  size_t attempts_ = 0;
  uint64_t token_ = 0;  // the number of the token that the connection sends
  bool stale_ = false;  // that token is no longer valid
  bool lost_ = false;
  env::Time lost_at_;
  std::unique_ptr<http::GrpcClient> client_;
  http::ClientMethod keep_alive_;
  http::ClientCallId stream_;
  absl::flat_hash_map<uint64_t, uint32_t> slot_of_lease_;  // the leases that wait for an answer
};

}  // namespace cairn::load

// LockClaims: what Lock.Lock and Election.Campaign have in common. Both put a key, wait until all
// older keys of the same name are gone, and then own the lock or the election.
//
// The key is NAME/LEASE, with the lease's id in hexadecimal, so each lease has one place in the
// queue. It is deleted if the call ends before the client owns it. It stays if this member stops:
// the client asks another member with the same lease, and finds its place again.
#pragma once

#include <absl/container/flat_hash_map.h>

#include <cstdint>
#include <functional>
#include <memory>
#include <string>

#include "src/net/http/server.h"
#include "src/services/etcd/api/locks/claim_queues.h"
#include "src/services/etcd/api/locks/inner_call.h"
#include "src/services/etcd/api/read_failures.h"
#include "src/services/etcd/api/this_member.h"
#include "src/services/frontend/sliced_work.h"
#include "src/store/mvcc/store.h"
#include "src/store/mvcc/watch/watch_hub.h"

namespace cairn::etcd {

// What the client owns.
struct Ownership {
  std::string header;  // an encoded ResponseHeader
  std::string key;
  int64_t revision;  // at which the key was created
  int64_t lease;
};

struct ClaimRequest {
  std::string name;
  std::string value;
  int64_t lease = 0;  // 0: the member grants one
  Status lost;        // the answer if the key is gone before the client's turn comes
  std::function<std::string(const Ownership&)> answer;
};

class LockClaims {
 public:
  // Like ClaimQueues::Join, for keys that are not in `store`. Destroying the result ends the wait.
  // `origin` outlives it.
  using AwaitTurn = std::function<std::shared_ptr<void>(
      const CallOrigin& origin, const std::string& prefix, const std::string& key, int64_t revision,
      ClaimQueues::Done done)>;

  // The references must outlive this object. `await_turn` may be empty.
  LockClaims(InnerCalls inner_calls, mvcc::Store& store, mvcc::WatchHub& watch_hub,
             const ThisMember& member, const ReadFailures& failures,
             std::shared_ptr<frontend::SliceQueue> slices, std::shared_ptr<IndexBudget> budget,
             AwaitTurn await_turn);
  LockClaims(const LockClaims&) = delete;
  LockClaims& operator=(const LockClaims&) = delete;
  ~LockClaims();

  void Start(const http::CallInfo& info, ClaimRequest request, http::UnaryCall call);
  // Call this when the replica's health changes. A member that has stopped ends all calls.
  void OnReplicaChanged();
  // Ends all calls that wait, and those that would wait later. Their keys stay.
  void EndAll(const Status& why);
  // The number of calls that have not ended, or whose keys are still to be deleted.
  size_t size() const { return claims_.size(); }

 private:
  class Claim;
  class CallEnd;

  const InnerCalls inner_calls_;
  const ThisMember& member_;
  const std::shared_ptr<IndexBudget> budget_;
  ClaimQueues queues_;
  const AwaitTurn await_turn_;
  Status end_;  // the argument of EndAll
  uint64_t last_ = 0;
  absl::flat_hash_map<uint64_t, std::unique_ptr<Claim>> claims_;
  // Null when this object is gone. Calls may outlive it.
  const std::shared_ptr<LockClaims*> self_ = std::make_shared<LockClaims*>(this);
};

}  // namespace cairn::etcd

// Lock: waits for a lock and holds it, with the keys of `etcdctl lock`
// (docs/using/requests.md#locks-and-elections). It also notices when somebody deletes its key.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "src/services/primary/lease.h"

namespace cairn::primary {

class Lock {
 public:
  // None may destroy the lock.
  struct Events {
    // Comes once, while at least half of the lease's time is left.
    std::function<void()> held;
    std::function<void()> renewed;  // after `held`: the lease lasts longer
    // The last event: the lock is lost, or the store refuses to give it.
    std::function<void(const Status&)> failed;
  };

  // `holder` is the key's value. Those who wait show it.
  Lock(Store& store, std::string name, std::string holder, env::Duration lease_time, Tell tell,
       Events events);

  // These are valid from `held` on.
  const Lease& lease() const { return *lease_; }
  const std::string& key() const { return key_; }
  int64_t token() const { return revision_; }

  // Gives up the lock, or the place in its queue. No event follows. `done` may run at once.
  void Release(env::Task done);

 private:
  void Enter();
  void Read();
  void OnRead(Result<etcdserverpb::TxnResponse> answer);
  void OnDeleted(const etcdserverpb::WatchResponse& response);
  void Decide();
  void OnGone(const std::string& why);
  void Fail(const Status& why);

  Store& store_;
  const std::string name_;
  const std::string holder_;
  const env::Duration lease_time_;
  const Tell tell_;
  const Events events_;
  std::optional<Lease> lease_;
  std::string key_;
  int64_t created_ = 0;  // the revision of our key; 0 until it is known
  // The older keys, each with the name of its holder, as they were at `revision_`.
  struct Rival {
    std::string key;
    std::string holder;
    bool leased = true;
  };
  std::map<int64_t, Rival> ahead_;
  int64_t revision_ = 0;  // stays the same from `held` on
  std::string awaited_;   // the key that was last told of
  bool held_ = false;
  bool over_ = false;
  Pending call_;
  Pending watch_;
};

// The value of the header `cairn-fence`.
std::string FenceText(std::string_view key, int64_t token);

}  // namespace cairn::primary

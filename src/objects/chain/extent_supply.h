// ExtentSupply: the open extents of a writer. It keeps a few ready, watches them for stalls, and
// avoids the disks that have just failed.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <vector>

#include "src/base/lifetime.h"
#include "src/env/log_limit.h"
#include "src/objects/chain/open_extent.h"

namespace cairn::objects {

class ExtentSupply final : private OpenExtent::Owner {
 public:
  // `on_created` gets each new chain, and null when none could be made. It must not call this
  // object. `local` may be null.
  ExtentSupply(Port& port, LedgerClient& ledger, ServedDisks* local,
               absl::AnyInvocable<void(const Chain*)> on_created);
  ~ExtentSupply();

  // A ready extent with room for so many blocks, or null.
  std::shared_ptr<OpenExtent> Take(uint32_t blocks);
  void GiveBack(std::shared_ptr<OpenExtent> extent);
  // Asks the ledger for so many, and for spare ones. After a failure it waits, so call it again.
  void Replenish(size_t wanted);
  // The ledger has just found no room, and no extent is on its way.
  bool exhausted() const;
  // Why the last chain failed or could not be made.
  const Status& last_failure() const { return last_failure_; }

  // Returns whether any append is in flight.
  bool Tick();
  void Retire(ExtentId extent);
  void OnSessionEnded();

 private:
  void OnRetired() override { sweep_.Request(); }
  void OnFailed(const OpenExtent& extent, DiskId disk, const Status& why) override;
  void OnCreated(const SessionLedger& session, env::Time asked, Result<Chain> chain);
  void Adopt(Chain chain, env::Time asked);
  void Sweep();
  uint32_t LeastPatience() const;

  Port& port_;
  LedgerClient& ledger_;
  ServedDisks* local_;
  absl::AnyInvocable<void(const Chain*)> on_created_;
  SessionLedger session_;
  std::vector<std::shared_ptr<OpenExtent>> extents_;  // all, until they are sealed
  std::deque<std::shared_ptr<OpenExtent>> ready_;     // the used ones first
  size_t creating_ = 0;
  size_t longest_chain_ = 0;

  std::map<DiskId, env::Time> failed_at_;
  Status last_failure_;
  env::Time paused_until_;
  env::Time full_until_;
  uint32_t patience_;  // in ticks
  env::Time last_stall_{env::Duration::min() / 2};
  env::Time last_slowness_ = last_stall_;

  env::LogLimit log_limit_;
  env::TurnTask sweep_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects

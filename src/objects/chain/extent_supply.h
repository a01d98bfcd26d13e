// ExtentSupply: the open extents of a writer. It keeps a few ready, watches them for stalls, and
// avoids the disks that have just failed.
#pragma once

#include <absl/functional/any_invocable.h>

#include <cstddef>
#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <optional>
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

  // A ready chain with room for so many blocks, or null.
  std::shared_ptr<OpenExtent> TakeChain(uint32_t blocks) { return Take(chains_, blocks); }
  // A ready stripe with rows of row_blocks(), or null.
  std::shared_ptr<OpenExtent> TakeStripe() { return Take(stripes_, 1); }
  // A chain that avoids the disks `busy` as far as it can. Null: it has been asked for.
  std::shared_ptr<OpenExtent> TakeChainBeside(std::vector<DiskId> busy);
  void GiveBack(std::shared_ptr<OpenExtent> extent);
  // These ask the ledger for so many, and for spare ones. After a failure they wait, so call them
  // again.
  void ReplenishChains(size_t wanted);
  void ReplenishStripes(size_t wanted);

  // Of the stripes that the ledger makes now. 0: it makes none. Nothing: it has never answered.
  std::optional<uint32_t> row_blocks() const { return row_blocks_; }
  // While it makes none, this asks again from time to time.
  void PollForStripes();
  // The ledger has just found no room, and no extent is on its way.
  bool exhausted() const;
  // Why the last chain failed or could not be made.
  const Status& last_failure() const { return last_failure_; }

  // Returns whether any append is in flight.
  bool Tick();
  void Retire(ExtentId extent);
  void OnSessionEnded();

 private:
  struct Pool {
    std::deque<std::shared_ptr<OpenExtent>> ready;  // the used ones first
    size_t creating = 0;
  };

  static std::shared_ptr<OpenExtent> Take(Pool& pool, uint32_t blocks);
  bool MayCreate() const;
  void Create(Pool& pool, std::vector<DiskId> beside = {});
  void NoteRowBlocks(uint32_t blocks);
  void OnRetired() override { sweep_.Request(); }
  void OnFailed(const OpenExtent& extent, DiskId disk, const Status& why) override;
  void OnCreated(Pool& pool, const SessionLedger& session, env::Time asked, Result<Chain> chain);
  void Adopt(Pool& pool, Chain chain, env::Time asked);
  void Sweep();
  uint32_t LeastTimeout() const;

  Port& port_;
  LedgerClient& ledger_;
  ServedDisks* local_;
  absl::AnyInvocable<void(const Chain*)> on_created_;
  SessionLedger session_;
  std::vector<std::shared_ptr<OpenExtent>> extents_;  // all, until they are sealed
  Pool chains_, stripes_, beside_;
  std::optional<uint32_t> row_blocks_;
  env::Time no_stripes_until_;
  size_t longest_chain_ = 0;

  std::map<DiskId, env::Time> failed_at_;
  Status last_failure_;
  env::Time paused_until_;
  env::Time full_until_;
  uint32_t timeout_;  // in ticks
  env::Time last_stall_{env::Duration::min() / 2};
  env::Time last_slowness_ = last_stall_;

  env::LogLimit log_limit_;
  env::TurnTask sweep_;
  Lifetime lifetime_;
};

}  // namespace cairn::objects

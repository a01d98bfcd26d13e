// OpenExtent: a chain or a stripe that this writer appends to, until it seals it. Its disks are
// connected at the first append.
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "src/env/timer.h"
#include "src/objects/chain/chain_link.h"
#include "src/objects/chain/piece.h"
#include "src/objects/chain/port.h"

namespace cairn::objects {

class OpenExtent final : private ChainLink::Events {
 public:
  // Its functions must not destroy an extent.
  class Owner {
   public:
    // It takes no further append, or it has been sealed.
    virtual void OnRetired() = 0;
    // It is sealed, and the pieces that were not durable are back with their uploads.
    // DeadlineExceeded: it stalled.
    virtual void OnFailed(const OpenExtent& extent, DiskId disk, const Status& why) = 0;

   protected:
    ~Owner() = default;
  };

  // `local` may be null. It retires after `lifetime` without data, or so long after its first.
  OpenExtent(Port& port, ServedDisks* local, Owner& owner, SessionLedger ledger, Chain chain,
             env::Duration lifetime);

  const Chain& chain() const { return chain_; }
  bool Uses(DiskId disk) const;
  // 0: it is a chain.
  uint32_t row_blocks() const { return row_blocks_; }
  // In blocks.
  uint32_t room() const;
  bool sealed() const { return hold_ == nullptr; }
  bool busy() const { return !in_flight_.empty(); }
  env::Time first_append() const { return first_append_; }

  // Packs the pieces into one append, which must fit into room(). A stripe takes one row. The disks
  // may wait for the next append, as long as at most `unsynced_bytes` wait.
  void Append(std::vector<std::shared_ptr<Piece>> pieces, size_t unsynced_bytes = 0);
  // Seals it once what is in flight is durable.
  void Retire();
  // Seals it now.
  void Close();
  // Fails the chain if a disk has held it up for `timeout` ticks. Returns for how many one has.
  uint32_t Tick(uint32_t timeout);

 private:
  struct InFlight {
    uint32_t end;
    std::vector<std::shared_ptr<Piece>> pieces;
  };

  SharedBytes Pack(const std::vector<std::shared_ptr<Piece>>& pieces);
  void Connect();
  void OnDurable(uint32_t end) override;
  void OnBroken(DiskId disk, const Status& why) override;

  Port& port_;
  ServedDisks* local_;
  Owner& owner_;
  const Chain chain_;
  const uint32_t row_blocks_;
  const env::Duration lifetime_;
  std::shared_ptr<ExtentHold> hold_;
  std::unique_ptr<ChainLink> link_;
  std::deque<InFlight> in_flight_;
  uint32_t appended_ = 0;
  uint32_t sync_asked_ = 0;  // the end of the last append that did not let the disks wait
  uint32_t durable_ = 0;
  uint32_t waited_ticks_ = 0;  // since durable_ last rose
  uint32_t held_up_ticks_ = 0;
  bool retired_ = false;
  env::Time first_append_;
  env::Timer age_;
};

}  // namespace cairn::objects

// OpenExtent: an extent that this writer appends to, until it seals it. The chain is connected at the
// first append.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <vector>

#include "src/library/node/timer.h"
#include "src/objects/chain/chain_link.h"
#include "src/objects/chain/piece.h"
#include "src/objects/chain/port.h"

namespace cairn::objects {

class ServedDisks;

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
  // In blocks.
  uint32_t room() const { return retired_ ? 0 : kExtentBlocks - appended_; }
  bool sealed() const { return hold_ == nullptr; }
  bool busy() const { return !in_flight_.empty(); }
  env::Time first_append() const { return first_append_; }

  // Packs the pieces into one append, which must fit into room() and into a frame.
  void Append(std::vector<std::shared_ptr<Piece>> pieces);
  // Seals it once what is in flight is durable.
  void Retire();
  // Seals it now.
  void Close();
  // Fails the chain if a disk has held it up for `patience` ticks. Returns for how many one has.
  uint32_t Tick(uint32_t patience);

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
  Chain chain_;
  const env::Duration lifetime_;
  std::shared_ptr<ExtentHold> hold_;
  std::unique_ptr<ChainLink> link_;
  std::deque<InFlight> in_flight_;
  uint32_t appended_ = 0;
  uint32_t durable_ = 0;
  uint32_t waited_ticks_ = 0;  // since durable_ last rose
  uint32_t held_up_ticks_ = 0;
  bool retired_ = false;
  env::Time first_append_;
  node::Timer age_;
};

}  // namespace cairn::objects

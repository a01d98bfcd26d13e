// ServedChain: the server's end of a connection that carries the appends of one extent.
#pragma once

#include <cstdint>
#include <deque>
#include <memory>
#include <string_view>
#include <utility>
#include <vector>

#include "src/objects/chain/budget.h"
#include "src/objects/chain/chain_link.h"
#include "src/objects/chain/channel.h"
#include "src/objects/chain/served_disk.h"

namespace cairn::objects {

class ServedChain final : private ChainLink::Events {
 public:
  // `places` has 1 to kMaxChainLength elements.
  ServedChain(Port& port, ServedDisks& disks, Channel& channel, ExtentId extent,
              const std::vector<Place>& places);

  // As in Channel::Handler.
  bool OnBlocksAhead(uint32_t count);
  bool OnAppend(const FrameHead& head, std::string_view fields, SharedBytes blocks);
  // Tells the client what it waits for. `starved_ticks`: for so long, a frame has not gone on.
  // Returns whether it has work.
  bool Tick(uint32_t starved_ticks);
  void Close();

 private:
  void OnDurable(uint32_t end) override;
  void OnBroken(DiskId disk, const Status& why) override;

  Channel& channel_;
  const DiskId disk_;
  Budget* memory_ = nullptr;  // null once it is closed
  std::unique_ptr<ChainLink> link_;
  uint32_t appended_ = 0;
  Budget::Ticket ticket_;
  Budget::Loan arriving_;
  std::deque<std::pair<uint32_t, Budget::Loan>> in_flight_;  // with their ends
  bool has_answered_ = false;                                // since the last tick
};

}  // namespace cairn::objects

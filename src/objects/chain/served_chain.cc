#include "src/objects/chain/served_chain.h"

#include <algorithm>

namespace cairn::objects {
namespace {

constexpr uint32_t kStarvedTicksWithMemory = 2;

}  // namespace

ServedChain::ServedChain(Port& port, ServedDisks& disks, Channel& channel, ExtentId extent,
                         const std::vector<Place>& places)
    : channel_(channel), disk_(places.front().disk) {
  ServedDisk* disk = disks.Find(disk_);
  Result<std::unique_ptr<ChainLink>> link =
      disk != nullptr ? BeginChain(port, *disk, extent, places, *this) : NoSuchDisk(disk_);
  if (!link.ok()) {
    OnBroken(disk_, link.status());
    return;
  }
  link_ = *std::move(link);
  memory_ = &disk->append_memory(places.size() - 1);
}

bool ServedChain::OnBlocksAhead(uint32_t count) {
  if (memory_->Fits(BytesOf(count))) {
    arriving_ = memory_->Take(BytesOf(count));
    return true;
  }
  memory_->Await(BytesOf(count), &ticket_, [this](Budget::Loan loan) {
    arriving_ = std::move(loan);
    channel_.Resume();
  });
  return false;
}

bool ServedChain::OnAppend(const FrameHead& head, std::string_view fields, SharedBytes blocks) {
  uint32_t first = 0;
  const uint32_t count = BlocksIn(blocks.size());
  if (!DecodeFields(fields, &first) || first != appended_ || count == 0 ||
      count > kExtentBlocks - first) {
    return false;
  }
  appended_ += count;
  if (arriving_.bytes() == 0) arriving_ = memory_->Take(blocks.size());
  in_flight_.emplace_back(appended_, std::move(arriving_));
  // Blocks that wait hold their memory, and the next ones must still find some.
  const bool more = head.call == kMoreFollows &&
                    memory_->Fits(std::max(memory_->limit() / 4, BytesOf(kMaxFrameBlocks)));
  link_->Append(std::move(blocks), more);
  return true;
}

bool ServedChain::Tick(uint32_t starved_ticks) {
  // The peer may have lost power, and other chains must not wait until that is certain. Its own
  // budget limits how much it has begun to send.
  if (starved_ticks >= kStarvedTicksWithMemory) arriving_ = {};
  Holdup holdup{disk_, starved_ticks};
  if (!in_flight_.empty()) {
    const Holdup further = link_->Tick();
    if (further.ticks >= holdup.ticks) holdup = further;
  }
  if (memory_ == nullptr) return false;
  if (in_flight_.empty() && !ticket_.waiting() && !channel_.mid_frame()) return false;
  if (!std::exchange(has_answered_, false)) {
    channel_.Send(FrameType::kWaiting, 0, EncodeFields(holdup.disk, holdup.ticks));
  }
  return true;
}

void ServedChain::Close() {
  if (link_ != nullptr) link_->Close();
  memory_ = nullptr;
  ticket_.Cancel();
  arriving_ = {};
  in_flight_.clear();
}

void ServedChain::OnDurable(uint32_t end) {
  while (!in_flight_.empty() && in_flight_.front().first <= end) in_flight_.pop_front();
  has_answered_ = true;
  channel_.Send(FrameType::kDurable, 0, EncodeFields(end));
}

void ServedChain::OnBroken(DiskId disk, const Status& why) {
  Close();
  channel_.Send(FrameType::kBroken, 0, EncodeFields(disk, why));
  channel_.IgnoreInput();
}

}  // namespace cairn::objects

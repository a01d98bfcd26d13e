#include "src/objects/chain/open_extent.h"

#include <algorithm>
#include <utility>

#include "src/objects/chain/buffered_upload.h"
#include "src/objects/chain/stripe_link.h"
#include "src/objects/chain/ticker.h"
#include "src/objects/cipher/key_stream.h"
#include "src/objects/disk/blocks.h"

namespace cairn::objects {
namespace {

void CopyPiece(const Piece& piece, std::span<char> blocks, size_t offset) {
  for (size_t done = 0; done < piece.length;) {
    const size_t at = piece.offset + done;
    const size_t in_block = at % kBlockDataBytes;
    const size_t size = std::min(piece.length - done, kBlockDataBytes - in_block);
    FillBlocks(blocks, offset + done,
               piece.blocks.view().substr(at / kBlockDataBytes * kBlockBytes + in_block, size));
    done += size;
  }
}

}  // namespace

OpenExtent::OpenExtent(Port& port, ServedDisks* local, Owner& owner, SessionLedger ledger,
                       Chain chain, env::Duration lifetime)
    : port_(port),
      local_(local),
      owner_(owner),
      chain_(std::move(chain)),
      row_blocks_(RowBlocksOf(SchemeOf(chain_))),
      lifetime_(lifetime),
      hold_(std::make_shared<ExtentHold>(std::move(ledger), chain_.extent)),
      age_(port.executor) {
  age_.After(lifetime_, [this] { Retire(); });
}

bool OpenExtent::Uses(DiskId disk) const {
  return std::ranges::find(chain_.places, disk, &Place::disk) != chain_.places.end();
}

uint32_t OpenExtent::room() const {
  if (retired_) return 0;
  const uint32_t blocks = kExtentBlocks - appended_;
  return row_blocks_ == 0 ? blocks : blocks - blocks % row_blocks_;
}

// A single piece is sent from its own buffer, unless that has the checksums of another extent.
SharedBytes OpenExtent::Pack(const std::vector<std::shared_ptr<Piece>>& pieces) {
  uint32_t length = 0;
  for (const auto& piece : pieces) length += piece->length;
  const auto filled = static_cast<uint32_t>(BlocksFor(length));
  const uint32_t count = std::max(filled, row_blocks_);
  const Piece& first = *pieces.front();
  const bool in_place = pieces.size() == 1 && !first.unstamped.empty();
  const BlockBuffer buffer = in_place ? BlockBuffer{first.unstamped.first(BytesOf(count)),
                                                    first.blocks.Slice(0, BytesOf(count))}
                                      : AllocateBlocks(count);
  uint32_t offset = 0;
  for (const auto& piece : pieces) {
    if (!in_place) CopyPiece(*piece, buffer.memory, offset);
    piece->blocks = buffer.bytes;
    piece->unstamped = {};
    piece->offset = offset;
    piece->slice = Slice{chain_.extent, appended_ * kBlockDataBytes + offset, piece->length};
    offset += piece->length;
  }
  if (length % kBlockDataBytes != 0) PadBlock(buffer.memory, length);
  std::ranges::fill(buffer.memory.subspan(BytesOf(filled)), 0);
  // The pieces stay plain, because they may still be hashed, or be sent to another extent.
  const BlockBuffer sent = chain_.key.empty() ? buffer : AllocateBlocks(count);
  if (!chain_.key.empty())
    ApplyKeyStream(chain_.key, BytesOf(appended_), buffer.bytes.view(), sent.memory.data());
  StampBlocks(chain_.extent, appended_, sent.memory);
  return sent.bytes;
}

void OpenExtent::Append(std::vector<std::shared_ptr<Piece>> pieces, size_t unsynced_bytes) {
  SharedBytes blocks = Pack(pieces);
  const uint32_t count = BlocksIn(blocks.size());
  CHECK_LE(count, room());
  appended_ += count;
  const bool more = BytesOf(appended_ - sync_asked_) <= unsynced_bytes && room() >= count;
  if (!more) sync_asked_ = appended_;
  in_flight_.push_back({appended_, std::move(pieces)});
  ++port_.counters.appends;
  if (link_ == nullptr) Connect();
  if (sealed()) return;
  link_->Append(std::move(blocks), more);
  if (room() == 0) Retire();
}

void OpenExtent::Connect() {
  first_append_ = port_.executor.Now();
  age_.After(lifetime_, [this] { Retire(); });
  link_ = row_blocks_ > 0 ? OpenStripe(port_, local_, chain_, *this)
                          : OpenChain(port_, local_, chain_.extent, chain_.places, *this);
}

void OpenExtent::OnDurable(uint32_t end) {
  waited_ticks_ = held_up_ticks_ = 0;
  for (; busy() && in_flight_.front().end <= end; in_flight_.pop_front()) {
    durable_ = in_flight_.front().end;
    for (const auto& piece : in_flight_.front().pieces) {
      port_.counters.uploaded_bytes += piece->length;
      if (piece->upload != nullptr) piece->upload->OnDurable(*piece, hold_);
    }
  }
  if (retired_ && !busy()) Close();
}

void OpenExtent::Retire() {
  if (!busy()) return Close();
  retired_ = true;
  owner_.OnRetired();
}

void OpenExtent::Close() {
  if (sealed()) return;
  retired_ = true;
  age_.Cancel();
  if (link_ != nullptr) link_->Close();
  hold_->Seal(durable_);
  hold_.reset();
  ++port_.counters.sealed_extents;
  for (const InFlight& append : std::exchange(in_flight_, {})) {
    for (const auto& piece : append.pieces) {
      if (piece->upload == nullptr) continue;
      port_.counters.resent_bytes += piece->length;
      piece->slice.reset();
      ++piece->failures;
      piece->delayed_since = std::min(piece->delayed_since, port_.executor.Now());
      piece->upload->OnReturned();
    }
  }
  owner_.OnRetired();
}

void OpenExtent::OnBroken(DiskId disk, const Status& why) {
  Close();
  owner_.OnFailed(*this, disk, why);
}

uint32_t OpenExtent::Tick(uint32_t timeout) {
  if (!busy()) return 0;
  const Holdup holdup = link_->Tick();
  ++waited_ticks_;
  // It must have seen half of the stall itself. If this loop was stopped, that was the cause.
  held_up_ticks_ = holdup.ticks == 0 ? 0 : held_up_ticks_ + 1;
  const uint32_t ticks = std::min(2 * held_up_ticks_, holdup.ticks);
  if (!sealed() && (ticks >= timeout || waited_ticks_ >= kHungTicks)) {
    OnBroken(holdup.disk, {StatusCode::kDeadlineExceeded, "a disk has stalled"});
  }
  return ticks;
}

}  // namespace cairn::objects

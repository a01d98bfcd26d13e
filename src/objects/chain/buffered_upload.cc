#include "src/objects/chain/buffered_upload.h"

#include <algorithm>
#include <utility>

#include "src/objects/disk/blocks.h"

namespace cairn::objects {
namespace {

constexpr uint64_t kSmallUploadBytes = 256 << 10;
constexpr size_t kUploadWindowBytes = 8 << 20;
// So few blocks never wait for memory, if they end an upload.
constexpr uint32_t kFreeUploadBlocks = 4;

}  // namespace

BufferedUpload::BufferedUpload(env::Executor& executor, Owner& owner, Budget& memory,
                               uint64_t number, std::optional<uint64_t> size)
    : owner_(owner), memory_(memory), number_(number), size_(size), notify_(executor, [this] {
        Notify();
      }) {}

BufferedUpload::~BufferedUpload() {
  DropPieces();
  owner_.OnDestroyed(*this);
}

bool BufferedUpload::is_small() const {
  return (size_ || finishing_) && std::max(size_.value_or(0), written_) <= kSmallUploadBytes;
}

// At most kMaxFrameBlocks.
uint32_t BufferedUpload::BlocksForRest() const {
  if (!size_ || *size_ <= written_) return kMaxFrameBlocks;
  const uint64_t rest = std::min<uint64_t>(*size_ - written_, BytesOf(kMaxFrameBlocks));
  return std::min(kMaxFrameBlocks, static_cast<uint32_t>(BlocksFor(tail_.size() + rest)));
}

uint32_t BufferedUpload::NextBlocks() const {
  return std::min({BlocksForRest(), pace_blocks_, owner_.FairBlocks()});
}

bool BufferedUpload::InWindow() const {
  return bytes_in_flight_ <= std::min(kUploadWindowBytes, memory_.limit() / 2);
}

bool BufferedUpload::MayAllocate() const {
  return BlocksForRest() <= kFreeUploadBlocks ||
         (InWindow() && memory_.Fits(BytesOf(NextBlocks())));
}

bool BufferedUpload::HasRoom() const {
  return buffer_ != nullptr || has_all_bytes() || MayAllocate();
}

void BufferedUpload::AwaitRoom(env::Task task) {
  on_room_ = std::move(task);
  notify_.Request();
}

void BufferedUpload::Write(std::string_view bytes, std::vector<SharedBytes>* copied) {
  CHECK(!finishing_);
  if (!status_.ok()) return;
  bool overdrawn = false;
  while (!bytes.empty()) {
    if (buffer_ == nullptr) {
      overdrawn = !MayAllocate();
      const auto at_hand = static_cast<uint32_t>(
          std::min<uint64_t>(BlocksFor(tail_.size() + bytes.size()), kMaxFrameBlocks));
      OpenBuffer(memory_.Take(BytesOf(overdrawn ? at_hand : std::max(at_hand, NextBlocks()))));
    }
    const uint32_t capacity = BlocksIn(buffer_->blocks.size()) * kBlockDataBytes;
    const std::string_view part = bytes.substr(0, capacity - buffer_->length);
    FillBlocks(buffer_->unstamped, buffer_->length, part);
    if (copied != nullptr) SliceBlocks(buffer_->blocks, buffer_->length, part.size(), copied);
    buffer_->length += static_cast<uint32_t>(part.size());
    written_ += part.size();
    bytes.remove_prefix(part.size());
    if (buffer_->length == capacity) pace_blocks_ = std::min(2 * pace_blocks_, kMaxFrameBlocks);
    if (buffer_->length == capacity || size_ == written_) Submit();
  }
  if (overdrawn && buffer_ != nullptr) Park();
}

void BufferedUpload::OpenBuffer(Budget::Loan loan) {
  BlockBuffer blocks = AllocateBlocks(BlocksIn(loan.bytes()));
  buffer_ = std::make_shared<Piece>();
  buffer_->upload = this;
  buffer_->blocks = std::move(blocks.bytes);
  buffer_->unstamped = blocks.memory;
  buffer_->loan = std::move(loan);
  buffer_->length = static_cast<uint32_t>(tail_.size());
  FillBlocks(blocks.memory, 0, tail_);
  tail_.clear();
  buffer_is_old_ = false;
}

void BufferedUpload::Submit() {
  std::shared_ptr<Piece> piece = std::exchange(buffer_, nullptr);
  if (piece->length == 0) return;
  bytes_in_flight_ += piece->loan.bytes();
  pieces_.push_back(std::move(piece));
  owner_.OnPieces(*this);
}

void BufferedUpload::Park() {
  const uint32_t whole = buffer_->length / kBlockDataBytes;
  tail_ = buffer_->blocks.view().substr(BytesOf(whole), buffer_->length % kBlockDataBytes);
  buffer_->length = whole * kBlockDataBytes;
  Submit();
}

void BufferedUpload::Tick() {
  if (buffer_ == nullptr || !std::exchange(buffer_is_old_, true) || !memory_.contended()) return;
  pace_blocks_ = std::max(kFreeUploadBlocks, buffer_->length / kBlockDataBytes);
  Park();
}

void BufferedUpload::Finish(Done<std::vector<Slice>> done) {
  CHECK(!finishing_);
  finishing_ = true;
  on_room_ = nullptr;
  on_finished_ = std::move(done);
  ticket_.Cancel();
  if (!tail_.empty()) OpenBuffer(memory_.Take(kBlockBytes));
  if (buffer_ != nullptr) Submit();
  owner_.OnPieces(*this);
  if (pieces_.empty()) notify_.Request();
}

void BufferedUpload::OnDurable(Piece& piece, const std::shared_ptr<ExtentHold>& hold) {
  bytes_in_flight_ -= piece.loan.bytes();
  piece.loan = {};
  piece.blocks = {};
  piece.durable = true;
  if (holds_.empty() || holds_.back() != hold) holds_.push_back(hold);
  for (; !pieces_.empty() && pieces_.front()->durable; pieces_.pop_front()) {
    const Slice& slice = *pieces_.front()->slice;
    if (!slices_.empty() && slices_.back().extent == slice.extent &&
        slices_.back().offset + slices_.back().length == slice.offset) {
      slices_.back().length += slice.length;
    } else {
      slices_.push_back(slice);
    }
  }
  if (on_room_ != nullptr || (finishing_ && pieces_.empty())) notify_.Request();
}

void BufferedUpload::DropPieces() {
  for (const auto& piece : pieces_) piece->upload = nullptr;
  pieces_.clear();
}

void BufferedUpload::Fail(Status why) {
  if (!status_.ok()) return;
  status_ = std::move(why);
  DropPieces();
  buffer_.reset();
  tail_.clear();
  ticket_.Cancel();
  owner_.OnPieces(*this);
  notify_.Request();
}

// A callback may destroy this object.
void BufferedUpload::Notify() {
  if (on_finished_ != nullptr && pieces_.empty()) {
    if (!status_.ok()) return std::exchange(on_finished_, nullptr)(status_);
    return std::exchange(on_finished_, nullptr)(std::move(slices_));
  }
  if (on_room_ == nullptr) return;
  if (HasRoom()) {
    ticket_.Cancel();
    return std::exchange(on_room_, nullptr)();
  }
  if (!InWindow() || ticket_.waiting()) return;
  memory_.Await(BytesOf(NextBlocks()), &ticket_, [this](Budget::Loan loan) {
    if (buffer_ == nullptr) OpenBuffer(std::move(loan));
    notify_.Request();
  });
}

}  // namespace cairn::objects

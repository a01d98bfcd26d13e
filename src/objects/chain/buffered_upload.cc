#include "src/objects/chain/buffered_upload.h"

#include <algorithm>
#include <utility>

#include "src/objects/disk/blocks.h"

namespace cairn::objects {
namespace {

constexpr uint64_t kSmallUploadBytes = 256 << 10;
// A shorter body would cost more in syncs and slices than a stripe saves.
constexpr uint64_t kLeastCodedBytes = 2 << 20;
constexpr size_t kUploadWindowBytes = 8 << 20;
// So few blocks never wait for memory, if they end an upload.
constexpr uint32_t kFreeUploadBlocks = 4;
// While others wait for memory, a client has this many ticks to fill a row.
constexpr uint32_t kTicksForARow = 16;

// Zeros fill the rest, and take room until the stripe is packed.
bool FillsARow(uint64_t bytes, uint32_t row_blocks) {
  return row_blocks > 0 && 8 * BlocksFor(bytes) >= uint64_t{7} * row_blocks;
}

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

bool BufferedUpload::IsSmall(const Piece& piece) const {
  return is_small() || (has_rows_ && !piece.more && piece.length <= kSmallUploadBytes);
}

bool BufferedUpload::wants_rows() const {
  return size_.value_or(kLeastCodedBytes) >= kLeastCodedBytes && !is_small() &&
         (!has_all_bytes() || !kept_.empty()) && pace_blocks_ == kMaxFrameBlocks;
}

size_t BufferedUpload::window() const { return std::min(kUploadWindowBytes, memory_.limit() / 2); }

uint64_t BufferedUpload::Rest() const {
  return std::max(finishing_ ? written_ : size_.value_or(0), placed_) - placed_;
}

// At most kMaxFrameBlocks.
uint32_t BufferedUpload::BlocksForRest() const {
  if (Rest() == 0) return kMaxFrameBlocks;
  const uint64_t rest = std::min<uint64_t>(Rest(), BytesOf(kMaxFrameBlocks));
  return std::min(kMaxFrameBlocks, static_cast<uint32_t>(BlocksFor(tail_.size() + rest)));
}

bool BufferedUpload::NextIsRow() const {
  const uint32_t row = row_blocks_.value_or(0);
  return row > 0 && pace_blocks_ == kMaxFrameBlocks &&
         (Rest() == 0 || FillsARow(tail_.size() + Rest(), row));
}

uint32_t BufferedUpload::NextBlocks() const {
  if (NextIsRow()) return row_blocks_.value_or(0);
  return std::min({BlocksForRest(), pace_blocks_, owner_.FairBlocks()});
}

bool BufferedUpload::InWindow() const { return bytes_in_flight_ <= window(); }

bool BufferedUpload::MayAllocate() const {
  return BlocksForRest() <= kFreeUploadBlocks ||
         (InWindow() && memory_.Fits(BytesOf(NextBlocks())));
}

bool BufferedUpload::HasRoom() const {
  return buffer_ != nullptr || has_all_bytes() || (row_blocks_ && MayAllocate());
}

void BufferedUpload::AwaitRoom(env::Task task) {
  on_room_ = std::move(task);
  notify_.Request();
}

void BufferedUpload::Write(std::string_view bytes, std::vector<SharedBytes>* copied) {
  CHECK(!finishing_);
  if (!status_.ok()) return;
  written_ += bytes.size();
  if (kept_.empty()) return Place(bytes, copied);
  Keep(bytes, copied);
  PlaceKept();
}

void BufferedUpload::SetRowBlocks(std::optional<uint32_t> blocks) {
  if (std::exchange(row_blocks_, blocks) == blocks) return;
  if (on_room_ != nullptr) notify_.Request();
  if (kept_.empty()) return;
  PlaceKept();
  if (finishing_) SubmitLast();
}

// A smaller buffer for just these bytes would take them out of the stripe.
bool BufferedUpload::MustKeep(size_t bytes) const {
  if (buffer_ != nullptr) return false;
  return !row_blocks_ || (NextIsRow() && !MayAllocate() && !has_all_bytes() &&
                          BlocksFor(tail_.size() + bytes) < *row_blocks_);
}

void BufferedUpload::Keep(std::string_view bytes, std::vector<SharedBytes>* copied) {
  if (copied != nullptr) copied->push_back(SharedBytes::Copy(bytes));
  kept_ += bytes;
}

void BufferedUpload::PlaceKept() {
  if (!kept_.empty() && !MustKeep(kept_.size())) Place(std::exchange(kept_, {}), nullptr);
}

void BufferedUpload::Place(std::string_view bytes, std::vector<SharedBytes>* copied) {
  bool overdrawn = false;
  while (!bytes.empty()) {
    if (MustKeep(bytes.size())) return Keep(bytes, copied);
    if (buffer_ == nullptr) {
      overdrawn = !NextIsRow() && !MayAllocate();
      const auto at_hand = static_cast<uint32_t>(
          std::min<uint64_t>(BlocksFor(tail_.size() + bytes.size()), kMaxFrameBlocks));
      OpenBuffer(memory_.Take(BytesOf(overdrawn ? at_hand : std::max(at_hand, NextBlocks()))));
    }
    const uint32_t capacity = BlocksIn(buffer_->blocks.size()) * kBlockDataBytes;
    const std::string_view part = bytes.substr(0, capacity - buffer_->length);
    FillBlocks(buffer_->unstamped, buffer_->length, part);
    if (copied != nullptr) SliceBlocks(buffer_->blocks, buffer_->length, part.size(), copied);
    buffer_->length += static_cast<uint32_t>(part.size());
    placed_ += part.size();
    bytes.remove_prefix(part.size());
    if (buffer_->length == capacity) pace_blocks_ = std::min(2 * pace_blocks_, kMaxFrameBlocks);
    if (buffer_->length == capacity || size_ == placed_) Submit();
  }
  if (overdrawn && buffer_ != nullptr) Park();
}

void BufferedUpload::OpenBuffer(Budget::Loan loan) {
  BlockBuffer blocks = AllocateBlocks(BlocksIn(loan.bytes()));
  buffer_ = std::make_shared<Piece>();
  buffer_->upload = this;
  buffer_->blocks = std::move(blocks.bytes);
  buffer_->unstamped = blocks.memory;
  if (NextIsRow() && loan.bytes() == BytesOf(NextBlocks())) buffer_->row_blocks = NextBlocks();
  buffer_->loan = std::move(loan);
  buffer_->length = static_cast<uint32_t>(tail_.size());
  FillBlocks(blocks.memory, 0, tail_);
  tail_.clear();
  length_at_tick_.reset();
}

void BufferedUpload::Submit() {
  std::shared_ptr<Piece> piece = std::exchange(buffer_, nullptr);
  if (piece->length == 0) return;
  if (!FillsARow(piece->length, piece->row_blocks)) piece->row_blocks = 0;
  has_rows_ = has_rows_ || piece->row_blocks > 0;
  piece->more = Rest() > 0 && NextIsRow() == (piece->row_blocks > 0);
  bytes_in_flight_ += piece->loan.bytes();
  pieces_.push_back(std::move(piece));
  owner_.OnPieces(*this);
}

void BufferedUpload::SubmitLast() {
  if (!kept_.empty()) return;
  if (!tail_.empty()) OpenBuffer(memory_.Take(kBlockBytes));
  if (buffer_ != nullptr) Submit();
  owner_.OnPieces(*this);
  if (pieces_.empty()) notify_.Request();
}

void BufferedUpload::Park() {
  const uint32_t whole = buffer_->length / kBlockDataBytes;
  tail_ = buffer_->blocks.view().substr(BytesOf(whole), buffer_->length % kBlockDataBytes);
  buffer_->length = whole * kBlockDataBytes;
  Submit();
}

void BufferedUpload::Tick() {
  if (buffer_ == nullptr) return;
  const std::optional<uint32_t> before = std::exchange(length_at_tick_, buffer_->length);
  if (!before || !memory_.contended()) return;
  if (FillsARow(uint64_t{kTicksForARow} * (buffer_->length - *before), buffer_->row_blocks)) return;
  pace_blocks_ =
      std::clamp(buffer_->length / kBlockDataBytes, kFreeUploadBlocks, kMaxFrameBlocks - 1);
  Park();
}

void BufferedUpload::Finish(Done<std::vector<Slice>> done) {
  CHECK(!finishing_);
  finishing_ = true;
  on_room_ = nullptr;
  on_finished_ = std::move(done);
  ticket_.Cancel();
  if (is_small()) row_blocks_ = 0;
  PlaceKept();
  SubmitLast();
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
  kept_ = std::string();
  ticket_.Cancel();
  owner_.OnPieces(*this);
  notify_.Request();
}

// A callback may destroy this object.
void BufferedUpload::Notify() {
  if (on_finished_ != nullptr && pieces_.empty() && kept_.empty()) {
    if (!status_.ok()) return std::exchange(on_finished_, nullptr)(status_);
    return std::exchange(on_finished_, nullptr)(std::move(slices_));
  }
  if (on_room_ == nullptr) return;
  if (HasRoom()) {
    ticket_.Cancel();
    return std::exchange(on_room_, nullptr)();
  }
  if (!row_blocks_ || !InWindow() || ticket_.waiting()) return;
  memory_.Await(BytesOf(NextBlocks()), &ticket_, [this](Budget::Loan loan) {
    if (buffer_ == nullptr) OpenBuffer(std::move(loan));
    PlaceKept();
    notify_.Request();
  });
}

}  // namespace cairn::objects

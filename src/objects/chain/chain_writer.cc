#include "src/objects/chain/chain_writer.h"

#include <algorithm>
#include <set>
#include <utility>

#include "src/objects/disk/blocks.h"
#include "src/objects/stripe.h"

namespace cairn::objects {
namespace {

// Smaller appends would cost more in syncs than they save in memory.
constexpr size_t kLeastFairBlocks = 32;
// The ledger's figures of free space are a little old.
constexpr uint32_t kTriesOnFullDisks = 3;
// A chain has fewer disks that can fail.
constexpr uint32_t kTriesOnStripes = 2;
// A shared chain passes its turn on if it gets so much in so little time. Shorter turns would cost
// syncs. With less load, the extents would end too short to be coded.
constexpr size_t kSharedTurnBytes = 512 << 10;
constexpr env::Duration kSharedTurnTime = env::seconds(1);
constexpr size_t kMostSharedChains = 16;

}  // namespace

ChainWriter::ChainWriter(Port& port, LedgerClient& ledger, ServedDisks* local,
                         absl::AnyInvocable<void(const Chain&)> on_chain)
    : port_(port),
      ledger_(ledger),
      memory_(port, port.options.memory_bytes / 4),
      supply_(port, ledger, local,
              [this, on_chain = std::move(on_chain)](const Chain* chain) mutable {
                if (chain != nullptr) on_chain(*chain);
                assign_.Request();
                if (!queue_.empty()) send_.Request();
              }),
      assign_(port.executor, [this] { AssignRows(); }),
      send_(port.executor, [this] { SendAll(); }),
      ticker_(port.executor, [this] { return Tick(); }) {}

std::unique_ptr<Upload> ChainWriter::Begin(std::optional<uint64_t> size) {
  BufferedUpload::Owner& owner = *this;
  auto upload =
      std::make_unique<BufferedUpload>(port_.executor, owner, memory_, ++last_number_, size);
  senders_.try_emplace(senders_.end(), last_number_)->second.upload = upload.get();
  if (upload->wants_rows()) AssignRows();
  ticker_.Start();
  return upload;
}

void ChainWriter::OnSessionEnded() {
  supply_.OnSessionEnded();
  for (auto& [number, sender] : senders_) {
    if (!sender.upload->has_written()) continue;
    sender.upload->Fail({StatusCode::kUnavailable, "the member lost its session with the store"});
  }
}

void ChainWriter::OnPieces(BufferedUpload& upload) {
  if (std::exchange(senders_.at(upload.number()).queued, true)) return;
  queue_.push_back(upload.number());
  send_.Request();
}

void ChainWriter::OnDestroyed(BufferedUpload& upload) {
  GiveBack(senders_.extract(upload.number()).mapped());
}

// Buffers that are being filled take about half of the memory.
uint32_t ChainWriter::FairBlocks() const {
  const size_t blocks = memory_.limit() / kBlockBytes / (2 * senders_.size());
  return static_cast<uint32_t>(std::clamp<size_t>(blocks, kLeastFairBlocks, kMaxFrameBlocks));
}

void ChainWriter::GiveBack(Sender& sender) {
  if (sender.own == nullptr) return;
  supply_.GiveBack(std::exchange(sender.own, nullptr));
  --own_extents_;
  if (!queue_.empty()) send_.Request();
}

// The buffer of a row is larger than a fair one. So only the oldest uploads get rows, if more of them
// would leave no memory for small uploads and for what is in flight.
void ChainWriter::AssignRows() {
  const std::optional<uint32_t> row = supply_.row_blocks();
  const size_t row_bytes = BytesOf(std::max(row.value_or(0), 2 * kUnitBlocks));
  size_t left = memory_.limit() / 4 * 3 / row_bytes;
  for (auto& [number, sender] : senders_) {
    const bool gets_rows = left > 0 && sender.upload->wants_rows();
    if (gets_rows) {
      --left;
      supply_.PollForStripes();
    }
    sender.upload->SetRowBlocks(gets_rows ? row : 0);
  }
}

void ChainWriter::SendAll() {
  const uint64_t appends = port_.counters.appends;
  Lack lack;
  for (const uint64_t number : std::exchange(queue_, {})) {
    const auto found = senders_.find(number);
    if (found == senders_.end()) continue;
    Sender& sender = found->second;
    sender.queued = false;
    if (!Send(sender, lack)) {
      if (!std::exchange(sender.queued, true)) queue_.push_back(number);
    } else if (sender.upload->has_all_bytes()) {
      GiveBack(sender);
    }
  }
  SendBatch();
  if (!queue_.empty() || port_.counters.appends > appends) {
    supply_.ReplenishChains(lack.chains + (lack.shared ? 1 : 0));
  }
  if (std::exchange(has_sent_rows_, false) || lack.stripes > 0)
    supply_.ReplenishStripes(lack.stripes);
}

bool ChainWriter::Send(Sender& sender, Lack& lack) {
  BufferedUpload& upload = *sender.upload;
  for (const std::shared_ptr<Piece>& piece : upload.pieces()) {
    if (piece->slice) continue;
    Status verdict = Verdict(*piece);
    if (verdict.ok()) {
      const size_t others = own_extents_ + lack.stripes + lack.chains;
      const bool may_own = sender.own != nullptr || others < port_.options.max_own_extents;
      const bool coded = may_own && MayCode(sender, *piece, others);
      const bool has_chain = sender.own != nullptr && sender.own->row_blocks() == 0;
      const bool alone = coded || has_chain || (may_own && !upload.IsSmall(*piece));
      if (alone && SendAlone(sender, piece, coded)) continue;
      const bool exhausted = !coded && supply_.exhausted();
      if ((!alone || exhausted) && SendShared(piece)) continue;
      if (!exhausted) {
        piece->delayed_since = std::min(piece->delayed_since, port_.executor.Now());
        if (alone) ++(coded ? lack.stripes : lack.chains);
        lack.shared = lack.shared || !alone;
        return false;
      }
      verdict = {StatusCode::kResourceExhausted, "the disks have no room for a new extent"};
    }
    upload.Fail(std::move(verdict));
    break;
  }
  return true;
}

bool ChainWriter::MayCode(const Sender& sender, const Piece& piece, size_t own_extents) const {
  const uint32_t row = piece.row_blocks;
  if (row == 0 || row != supply_.row_blocks() || piece.failures >= kTriesOnStripes) return false;
  if (sender.own != nullptr && sender.own->row_blocks() == row) return true;
  // A chain takes one of this process's descriptors, and a stripe one for each fragment.
  const size_t most_fragments = row / kUnitBlocks + kMaxParityFragments;
  return own_extents * most_fragments <= port_.options.max_connections / 4;
}

Status ChainWriter::Verdict(const Piece& piece) const {
  if (Status s = ledger_.CheckKeys(); !s.ok()) return s;
  if (piece.delayed_since == env::Time::Never()) return OkStatus();
  const Status& last = supply_.last_failure();
  if (piece.failures >= kTriesOnFullDisks && last.code() == StatusCode::kResourceExhausted) {
    return last;
  }
  if (port_.executor.Now() - piece.delayed_since < port_.options.give_up_after) return OkStatus();
  return {StatusCode::kUnavailable,
          "no chain of disks takes the bytes: " +
              (last.ok() ? std::string("the store does not answer") : last.message())};
}

bool ChainWriter::SendAlone(Sender& sender, const std::shared_ptr<Piece>& piece, bool coded) {
  const uint32_t row = coded ? piece->row_blocks : 0;
  const uint32_t blocks = std::max(row, static_cast<uint32_t>(BlocksFor(piece->length)));
  if (sender.own != nullptr && sender.own->row_blocks() != row) GiveBack(sender);
  if (sender.own != nullptr && sender.own->room() < blocks) {
    sender.own->Retire();
    GiveBack(sender);
  }
  if (sender.own == nullptr) {
    sender.own = coded ? supply_.TakeStripe() : supply_.TakeChain(blocks);
    if (sender.own == nullptr) return false;
    ++own_extents_;
  }
  has_sent_rows_ = has_sent_rows_ || coded;
  // Pieces hold their memory until the sync, and the announced ones must still find some.
  const bool more = piece->more && piece->failures == 0 && memory_.Fits(memory_.limit() / 4);
  sender.own->Append({piece}, more ? sender.upload->window() / 2 : 0);
  return true;
}

bool ChainWriter::SendShared(const std::shared_ptr<Piece>& piece) {
  const auto blocks = static_cast<uint32_t>(BlocksFor(piece->length));
  if (!batch_.empty() &&
      BlocksFor(batch_bytes_ + piece->length) > std::min(shared_->room(), kMaxFrameBlocks))
    SendBatch();
  while (shared_ == nullptr || shared_->room() < blocks) {
    if (shared_ != nullptr) shared_->Retire();
    if (resting_.empty()) {
      shared_ = supply_.TakeChain(blocks);
      if (shared_ == nullptr) return false;
    } else {
      shared_ = std::move(resting_.front());
      resting_.pop_front();
    }
  }
  batch_.push_back(piece);
  batch_bytes_ += piece->length;
  return true;
}

void ChainWriter::SendBatch() {
  if (batch_.empty()) return;
  const size_t bytes = std::exchange(batch_bytes_, 0);
  std::vector<std::shared_ptr<Piece>> batch = std::exchange(batch_, {});
  if (shared_->room() == 0) {
    // Another chain has failed in this round, on a disk that this one has too.
    for (const auto& piece : batch) {
      if (piece->upload != nullptr) piece->upload->OnReturned();
    }
    return;
  }
  shared_->Append(std::move(batch));
  const env::Time now = port_.executor.Now();
  if (turn_bytes_ == 0 || now - turn_began_ > kSharedTurnTime) {
    turn_began_ = now;
    turn_bytes_ = 0;
  }
  turn_bytes_ += bytes;
  if (turn_bytes_ >= kSharedTurnBytes) TurnToOtherDisks();
}

void ChainWriter::TurnToOtherDisks() {
  turn_bytes_ = 0;
  resting_.push_back(std::exchange(shared_, nullptr));
  std::erase_if(resting_, [](const auto& extent) { return extent->room() == 0; });
  if (resting_.empty() || resting_.size() >= kMostSharedChains) return;
  std::set<DiskId> used;
  for (const auto& extent : resting_) {
    for (const Place& place : extent->chain().places) used.insert(place.disk);
  }
  if (used.size() < ledger_.usable_disks())
    shared_ = supply_.TakeChainBeside({used.begin(), used.end()});
}

bool ChainWriter::Tick() {
  const bool busy = supply_.Tick();
  for (auto& [number, sender] : senders_) sender.upload->Tick();
  AssignRows();
  if (!queue_.empty()) send_.Request();
  return busy || !senders_.empty();
}

}  // namespace cairn::objects

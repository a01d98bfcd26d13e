#include "src/objects/chain/chain_writer.h"

#include <algorithm>
#include <utility>

#include "src/objects/disk/blocks.h"

namespace cairn::objects {
namespace {

// Smaller appends would cost more in syncs than they save in memory.
constexpr size_t kLeastFairBlocks = 32;
// The ledger's figures of free space are a little old.
constexpr uint32_t kTriesOnFullDisks = 3;

}  // namespace

ChainWriter::ChainWriter(Port& port, LedgerClient& ledger, ServedDisks* local,
                         absl::AnyInvocable<void(const Chain&)> on_chain)
    : port_(port),
      ledger_(ledger),
      memory_(port, port.options.memory_bytes / 4),
      supply_(port, ledger, local,
              [this, on_chain = std::move(on_chain)](const Chain* chain) mutable {
                if (chain != nullptr) on_chain(*chain);
                if (!queue_.empty()) send_.Request();
              }),
      send_(port.executor, [this] { SendAll(); }),
      ticker_(port.executor, [this] { return Tick(); }) {}

std::unique_ptr<Upload> ChainWriter::Begin(std::optional<uint64_t> size) {
  BufferedUpload::Owner& owner = *this;
  auto upload =
      std::make_unique<BufferedUpload>(port_.executor, owner, memory_, ++last_number_, size);
  senders_.try_emplace(senders_.end(), last_number_)->second.upload = upload.get();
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
    supply_.Replenish(lack.own + (lack.shared ? 1 : 0));
  }
}

bool ChainWriter::Send(Sender& sender, Lack& lack) {
  BufferedUpload& upload = *sender.upload;
  for (const std::shared_ptr<Piece>& piece : upload.pieces()) {
    if (piece->slice) continue;
    Status verdict = Verdict(*piece);
    if (verdict.ok()) {
      const bool alone =
          sender.own != nullptr ||
          (!upload.is_small() && own_extents_ + lack.own < port_.options.max_own_extents);
      if (alone && SendAlone(sender, piece)) continue;
      if ((!alone || supply_.exhausted()) && SendShared(piece)) continue;
      if (!supply_.exhausted()) {
        piece->delayed_since = std::min(piece->delayed_since, port_.executor.Now());
        if (alone) ++lack.own;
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

bool ChainWriter::SendAlone(Sender& sender, const std::shared_ptr<Piece>& piece) {
  const auto blocks = static_cast<uint32_t>(BlocksFor(piece->length));
  if (sender.own != nullptr && sender.own->room() < blocks) {
    sender.own->Retire();
    GiveBack(sender);
  }
  if (sender.own == nullptr) {
    sender.own = supply_.Take(blocks);
    if (sender.own == nullptr) return false;
    ++own_extents_;
  }
  sender.own->Append({piece});
  return true;
}

bool ChainWriter::SendShared(const std::shared_ptr<Piece>& piece) {
  const auto fits = [&] {
    return shared_ != nullptr &&
           BlocksFor(batch_bytes_ + piece->length) <= std::min(shared_->room(), kMaxFrameBlocks);
  };
  if (!fits()) SendBatch();
  if (!fits()) {
    if (shared_ != nullptr) shared_->Retire();
    shared_ = supply_.Take(static_cast<uint32_t>(BlocksFor(piece->length)));
    if (shared_ == nullptr) return false;
  }
  batch_.push_back(piece);
  batch_bytes_ += piece->length;
  return true;
}

void ChainWriter::SendBatch() {
  if (batch_.empty()) return;
  batch_bytes_ = 0;
  std::vector<std::shared_ptr<Piece>> batch = std::exchange(batch_, {});
  if (shared_->room() > 0) return shared_->Append(std::move(batch));
  // Another chain has failed in this round, on a disk that this one has too.
  for (const auto& piece : batch) {
    if (piece->upload != nullptr) piece->upload->OnReturned();
  }
}

bool ChainWriter::Tick() {
  const bool busy = supply_.Tick();
  for (auto& [number, sender] : senders_) sender.upload->Tick();
  if (!queue_.empty()) send_.Request();
  return busy || !senders_.empty();
}

}  // namespace cairn::objects

#include "src/objects/chain/chain_reader.h"

#include <absl/container/inlined_vector.h>

#include <algorithm>
#include <functional>
#include <optional>
#include <utility>

#include "src/base/lifetime.h"
#include "src/env/timer.h"
#include "src/objects/chain/ticker.h"
#include "src/objects/cipher/key_stream.h"
#include "src/objects/disk/blocks.h"
#include "src/objects/stripe.h"

namespace cairn::objects {
namespace {

constexpr size_t kFreeDownloadBytes = 32 << 10;
constexpr size_t kDownloadWindowBytes = 2 * BytesOf(kLargeStepBlocks);
// These two matter for tiny slices.
constexpr size_t kMaxReadsAhead = 64;
constexpr size_t kMaxPartsOfRead = 1024;
constexpr env::Duration kIdleAfter = env::seconds(1);
constexpr env::Duration kReadAgainAfter = env::milliseconds(250);

// A place in a list of slices.
struct SliceCursor {
  size_t slice = 0;
  uint32_t offset = 0;
};

}  // namespace

// Neighbouring blocks of one extent, and the parts of them that the download wants.
class ChainReader::Read {
 public:
  struct Part {
    uint32_t offset;  // from the first block
    uint32_t length;
  };

  // Takes what fits into `max_blocks` from `slices`, and moves `cursor` past it.
  Read(ChainReader& reader, env::TurnTask& on_done, const std::vector<Slice>& slices,
       SliceCursor& cursor, uint32_t max_blocks)
      : reader_(reader),
        on_done_(on_done),
        start_(cursor),
        extent_(slices[cursor.slice].extent),
        began_(reader.port_.executor.Now()),
        timer_(reader.port_.executor) {
    Plan(slices, cursor, max_blocks);
    loan_ = reader.memory_.Take(BytesOf(blocks_.end - blocks_.begin));
    Try();
  }

  SliceCursor start() const { return start_; }
  size_t bytes() const { return loan_.bytes(); }
  const std::optional<Result<SharedBytes>>& result() const { return result_; }

  // The loan should last while the client has the pieces.
  Budget::Loan Deliver(std::vector<SharedBytes>* pieces) {
    for (const Part& part : parts_) {
      SliceBlocks(**result_, part.offset, part.length, pieces);
      reader_.port_.counters.downloaded_bytes += part.length;
    }
    return std::move(loan_);
  }

 private:
  // Blocks between two slices are not read, because they may be dead.
  void Plan(const std::vector<Slice>& slices, SliceCursor& cursor, uint32_t max_blocks) {
    blocks_.begin = (slices[cursor.slice].offset + cursor.offset) / kBlockDataBytes;
    blocks_.end = blocks_.begin;
    // A read of one fragment needs no copy in memory.
    if (const Locator::ChainPtr chain = reader_.locator_.Find(extent_);
        chain && HasFragments(*chain))
      max_blocks = std::min(max_blocks, EndOfUnit(blocks_.begin) - blocks_.begin);
    const uint32_t base = blocks_.begin * kBlockDataBytes;
    const uint32_t most = max_blocks * kBlockDataBytes;
    uint32_t total = 0;
    while (cursor.slice < slices.size() && parts_.size() < kMaxPartsOfRead && total < most) {
      const Slice& slice = slices[cursor.slice];
      const uint32_t at = slice.offset + cursor.offset;
      if (slice.extent != extent_ || at < base || at - base >= most) break;
      if (at / kBlockDataBytes > blocks_.end) break;
      const uint32_t length = std::min(slice.length - cursor.offset, most - (at - base));
      parts_.push_back({at - base, length});
      total += length;
      blocks_.end = std::max(blocks_.end, static_cast<uint32_t>(BlocksFor(at + length)));
      cursor.offset += length;
      if (cursor.offset == slice.length) cursor = {cursor.slice + 1, 0};
    }
  }

  std::shared_ptr<void> Start(Locator::ChainPtr chain, Fetcher::OnBlocks done) {
    if (!reader_.input_.is_needed())
      return reader_.fetcher_.Start(std::move(chain), blocks_, std::move(done));
    InputRead read{extent_, blocks_};
    const uint32_t base = blocks_.begin * kBlockDataBytes;
    for (const Part& part : parts_)
      read.wanted.push_back({base + part.offset, base + part.offset + part.length});
    return reader_.input_.Start(*chain, std::move(read), std::move(done));
  }

  void Try() {
    if (Locator::ChainPtr chain = reader_.locator_.Find(extent_)) return Fetch(std::move(chain));
    Locate();
  }

  void Locate() {
    if (!lifetime_) lifetime_.emplace();
    reader_.locator_.Locate(extent_, lifetime_->Guard([this](Result<Locator::ChainPtr> chain) {
      located_ = true;
      if (chain.ok() && !loss_.ok() && (*chain)->places == tried_->places) return Finish(loss_);
      if (chain.ok()) return Fetch(*std::move(chain));
      if (chain.status().code() != StatusCode::kNotFound) return OnFailed(chain.status());
      Finish(Status(StatusCode::kDataLoss, "the bytes have been freed"));
    }));
  }

  void Fetch(Locator::ChainPtr chain) {
    tried_ = chain;
    loss_ = OkStatus();
    fetch_ = Start(std::move(chain), [this](Result<SharedBytes> bytes) {
      fetch_.reset();
      if (bytes.ok()) return Finish(Decrypted(*std::move(bytes)));
      OnFailed(bytes.status());
    });
  }

  SharedBytes Decrypted(SharedBytes stored) const {
    if (tried_->key.empty()) return stored;
    // Each fetch has a buffer of its own, and a second one would cost more than the cipher.
    ApplyKeyStream(tried_->key, BytesOf(blocks_.begin), stored.view(),
                   const_cast<char*>(stored.data()));
    return stored;
  }

  void OnFailed(const Status& why) {
    reader_.locator_.Forget(extent_);
    // A conversion takes all places away at once. So a loss counts only if they are still the same.
    const bool lost = why.code() == StatusCode::kDataLoss;
    if (lost && (tried_ == nullptr || !loss_.ok())) return Finish(why);
    if (lost && located_) loss_ = why;
    if (lost || !located_) return Locate();
    if (why.code() == StatusCode::kPermissionDenied) return Finish(why);
    if (reader_.port_.executor.Now() - began_ >= reader_.port_.options.give_up_after) {
      return Finish(Status(StatusCode::kUnavailable, why.message()));
    }
    timer_.After(kReadAgainAfter, [this] { Locate(); });
  }

  void Finish(Result<SharedBytes> bytes) {
    result_.emplace(std::move(bytes));
    on_done_.Request();
  }

  ChainReader& reader_;
  env::TurnTask& on_done_;
  const SliceCursor start_;
  const ExtentId extent_;
  const env::Time began_;
  BlockRange blocks_;
  absl::InlinedVector<Part, 2> parts_;
  Budget::Loan loan_;
  bool located_ = false;  // the places are not from the cache
  Locator::ChainPtr tried_;
  Status loss_;  // that those places have shown
  std::shared_ptr<void> fetch_;
  std::optional<Result<SharedBytes>> result_;
  env::Timer timer_;
  std::optional<Lifetime> lifetime_;  // most reads need none
};

class ChainReader::SliceDownload final : public Download {
 public:
  SliceDownload(ChainReader& reader, std::vector<Slice> slices)
      : reader_(reader),
        place_(reader.downloads_.insert(reader.downloads_.end(), this)),
        slices_(std::move(slices)),
        deliver_(reader.port_.executor, [this] { Deliver(); }) {}
  ~SliceDownload() override { reader_.downloads_.erase(place_); }

  void Next(Done<std::vector<SharedBytes>> done) override {
    CHECK(done_ == nullptr, "one call at a time");
    done_ = std::move(done);
    for (const Budget::Loan& loan : delivered_) held_bytes_ -= loan.bytes();
    delivered_.clear();
    ReadAhead();
    if (reads_.empty() || reads_.front().result()) deliver_.Request();
  }

  void DropReadsIfIdle(env::Time now) {
    if (done_ != nullptr || reads_.empty() || now - last_delivery_ < kIdleAfter) return;
    cursor_ = reads_.front().start();
    for (const Read& read : reads_) held_bytes_ -= read.bytes();
    reads_.clear();
  }

 private:
  size_t Window() const {
    return std::clamp(reader_.memory_.limit() / reader_.downloads_.size(), kFreeDownloadBytes,
                      kDownloadWindowBytes);
  }
  // One step is with the client while the next is read.
  size_t Step() const {
    return std::clamp(Window() / 2, kFreeDownloadBytes, BytesOf(kMaxFrameBlocks));
  }

  // It fills at least half the window at once, so that each disk gets its part as one large read.
  void ReadAhead() {
    if (held_bytes_ > Window() / 2) return;
    const size_t step = Step();
    while (cursor_.slice < slices_.size() && reads_.size() < kMaxReadsAhead &&
           held_bytes_ + step <= Window()) {
      if (reader_.memory_.unused() < step) reader_.ReclaimMemory();
      size_t bytes = std::min(step, reader_.memory_.unused());
      if (bytes < kFreeDownloadBytes) {
        if (held_bytes_ >= kFreeDownloadBytes) return;
        bytes = kFreeDownloadBytes - held_bytes_;
      }
      held_bytes_ +=
          reads_.emplace_back(reader_, deliver_, slices_, cursor_, BlocksIn(bytes)).bytes();
    }
  }

  // The callback may destroy this object.
  void Deliver() {
    if (done_ == nullptr) return;
    std::vector<SharedBytes> pieces;
    size_t bytes = 0;
    while (!reads_.empty() && reads_.front().result() && reads_.front().result()->ok() &&
           (bytes == 0 || bytes + reads_.front().bytes() <= Step())) {
      bytes += delivered_.emplace_back(reads_.front().Deliver(&pieces)).bytes();
      reads_.pop_front();
    }
    if (bytes == 0 && !reads_.empty() && !reads_.front().result()) return;
    last_delivery_ = reader_.port_.executor.Now();
    Done<std::vector<SharedBytes>> done = std::exchange(done_, nullptr);
    if (bytes == 0 && !reads_.empty()) return done(reads_.front().result()->status());
    done(std::move(pieces));
  }

  ChainReader& reader_;
  const std::list<SliceDownload*>::iterator place_;
  const std::vector<Slice> slices_;
  env::TurnTask deliver_;
  SliceCursor cursor_;  // where the next read begins
  std::list<Read> reads_;
  absl::InlinedVector<Budget::Loan, 1> delivered_;
  size_t held_bytes_ = 0;  // by both
  env::Time last_delivery_;
  Done<std::vector<SharedBytes>> done_;
};

ChainReader::ChainReader(Port& port, LedgerClient& ledger, ServedDisks* local)
    : port_(port),
      memory_(port, port.options.memory_bytes / 4),
      locator_(port.executor, ledger),
      fetcher_(port, local, &memory_, std::bind_front(&Locator::ReportDamage, &locator_)) {}

std::unique_ptr<Download> ChainReader::Begin(std::vector<Slice> slices) {
  for (const Slice& slice : slices) {
    CHECK(slice.length > 0 && BlocksOf(slice).end <= kExtentBlocks);
  }
  return std::make_unique<SliceDownload>(*this, std::move(slices));
}

void ChainReader::ReclaimMemory() {
  const env::Time now = port_.executor.Now();
  if (now < next_reclaim_) return;
  next_reclaim_ = now + kTick;
  for (SliceDownload* download : downloads_) download->DropReadsIfIdle(now);
}

}  // namespace cairn::objects

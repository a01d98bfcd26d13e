#include "src/services/volumes/session/shared_cache.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <cstring>
#include <utility>

#include "src/base/checksum.h"
#include "src/base/mutation.h"

namespace cairn::volumes {
namespace {

// The memory has the control block, a mark for each slot, and a flag for each chunk. The chunks follow,
// each with the labels and then the bytes of its slots. A chunk is reserved when it is first needed.
constexpr size_t kChunkSlots = 256;
constexpr size_t kLabelBytes = 32;
constexpr size_t kChunkLabelBytes = kChunkSlots * kLabelBytes;
constexpr size_t kKeptTips = 64;
constexpr size_t kMostNotedChanges = 1 << 16;
constexpr uint32_t kPutsAfterRefusal = 1024;

using SharedWord = std::atomic_ref<uint64_t>;
static_assert(SharedWord::is_always_lock_free);

void RaiseWord(uint64_t& word, uint64_t to) {
  const SharedWord shared(word);
  for (uint64_t old = shared.load(); old < to && !shared.compare_exchange_weak(old, to);) {
  }
}

// Of all fields before the record's own checksum.
template <class Record>
uint64_t ChecksumOfFields(const Record& record) {
  return Checksum({reinterpret_cast<const char*>(&record), sizeof record - sizeof(uint64_t)});
}

size_t ChunkCount(size_t slots) { return (slots + kChunkSlots - 1) / kChunkSlots; }

}  // namespace

struct SharedCache::Control {
  uint64_t tip;  // its number
  uint64_t last_number;
  uint64_t last_time;  // of any mark or tip
  std::array<Tip, kKeptTips> tips;
};

struct SharedCache::Label {
  uint64_t chain, time, block;
  uint64_t checksum;  // also of the slot's bytes
};

size_t SharedCache::ChunksAt(size_t slots) {
  return BlocksIn(sizeof(Control) + (slots + ChunkCount(slots)) * sizeof(uint64_t)) * kBlockBytes;
}

size_t SharedCache::BytesFor(size_t slots) {
  static_assert(sizeof(Label) == kLabelBytes);
  return ChunksAt(slots) + ChunkCount(slots) * kChunkLabelBytes + slots * kBlockBytes;
}

SharedCache::SharedCache(std::shared_ptr<SharedMemory> memory) : memory_(std::move(memory)) {
  if (memory_ == nullptr || !memory_->Reserve(0, ChunksAt(memory_->slots()))) return;
  slots_ = memory_->slots();
  data_ = memory_->data();
}

SharedCache::Control& SharedCache::control() const { return *reinterpret_cast<Control*>(data_); }

uint64_t& SharedCache::MarkOf(uint64_t block) const {
  return reinterpret_cast<uint64_t*>(data_ + sizeof(Control))[block % slots_];
}

uint64_t& SharedCache::IsReserved(uint64_t block) const {
  return (&MarkOf(0))[slots_ + block % slots_ / kChunkSlots];
}

size_t SharedCache::ChunkAt(uint64_t block) const {
  return ChunksAt(slots_) +
         block % slots_ / kChunkSlots * (kChunkLabelBytes + kChunkSlots * kBlockBytes);
}

char* SharedCache::LabelOf(uint64_t block) const {
  return data_ + ChunkAt(block) + block % slots_ % kChunkSlots * kLabelBytes;
}

char* SharedCache::BytesOf(uint64_t block) const {
  return data_ + ChunkAt(block) + kChunkLabelBytes + block % slots_ % kChunkSlots * kBlockBytes;
}

// ---- The tip

SharedCache::Tip SharedCache::ReadTip() const {
  const uint64_t number = SharedWord(control().tip).load();
  Tip tip;
  std::memcpy(&tip, &control().tips[number % kKeptTips], sizeof tip);
  return tip.number == number && tip.checksum == ChecksumOfFields(tip) ? tip
                                                                       : Tip{.number = number};
}

std::optional<SharedCache::Tip> SharedCache::Replace(const Tip& old, Tip next) {
  do {
    next.number = ++SharedWord(control().last_number);
  } while (next.number % kKeptTips == old.number % kKeptTips);
  if (next.chain == 0) next.chain = next.number;
  next.checksum = ChecksumOfFields(next);
  std::memcpy(&control().tips[next.number % kKeptTips], &next, sizeof next);
  uint64_t expected = old.number;
  if (!SharedWord(control().tip).compare_exchange_strong(expected, next.number))
    return std::nullopt;
  return next;
}

std::optional<SharedCache::Tip> SharedCache::Advance(const Tip& tip, const Snapshot& snapshot) {
  const Tip next{.chain = tip.chain,
                 .time = tip.time + (snapshot.commit.revision - tip.commit.revision),
                 .commit = snapshot.commit,
                 .blocks = BlocksIn(snapshot.size)};
  RaiseWord(control().last_time, next.time);
  for (const uint32_t block : changed_) RaiseWord(MarkOf(block), next.time);
  const uint64_t end = std::min(std::max(tip.blocks, next.blocks), changed_from_ + slots_);
  if (!MUTATION("volumes-cut-stays-shared")) {
    for (uint64_t block = changed_from_; block < end; ++block) RaiseWord(MarkOf(block), next.time);
  }
  return Replace(tip, next);
}

void SharedCache::SetAnchor(const std::optional<Tip>& tip) {
  anchor_ = tip;
  if (!changed_.empty()) changed_ = std::unordered_set<uint32_t>();
  changed_from_ = UINT64_MAX;
}

Commit SharedCache::Offer() {
  if (data_ != nullptr) offered_ = ReadTip();
  return offered_.commit;
}

void SharedCache::OnReply(const Reply& reply) {
  covered_ = reply.covers_shared && offered_.chain != 0;
  if (covered_) return SetAnchor(offered_);
  if (reply.drop_all || !anchor_) SetAnchor(std::nullopt);
}

void SharedCache::NoteChange(uint64_t block) {
  if (data_ == nullptr || block >= changed_from_) return;
  changed_.insert(static_cast<uint32_t>(block));
  if (changed_.size() <= kMostNotedChanges) return;
  SetAnchor(anchor_);
  changed_from_ = 0;
}

void SharedCache::MoveTo(const Snapshot& snapshot, std::initializer_list<Commit> bases,
                         bool newest) {
  if (data_ == nullptr) return;
  changed_from_ = std::min(changed_from_, BlocksIn(snapshot.size));
  const Tip tip = ReadTip();
  const bool whole = tip.chain != 0;
  const bool follows = (anchor_ && anchor_->number == tip.number) ||
                       std::ranges::find(bases, tip.commit) != bases.end() ||
                       MUTATION("volumes-tip-follows-by-revision");
  const bool newer = snapshot.commit.revision > tip.commit.revision;
  std::optional<Tip> reached;
  if (whole && tip.commit == snapshot.commit) {
    reached = tip;
  } else if (whole && follows && newer) {
    reached = Advance(tip, snapshot);
  } else if (!whole || (!covered_ && tip.number == offered_.number && (newest || newer))) {
    // The tip is too old, or of a volume that was replaced.
    reached = Replace(tip, {.time = ++SharedWord(control().last_time),
                            .commit = snapshot.commit,
                            .blocks = BlocksIn(snapshot.size)});
  }
  if (!reached) return;
  unpublished_.swap(changed_);
  SetAnchor(reached);
}

void SharedCache::Publish(size_t most, Source source) {
  if (unpublished_.empty()) return;
  const std::unordered_set<uint32_t> blocks = std::exchange(unpublished_, {});
  if (blocks.size() > most) return;
  for (const uint32_t block : blocks) {
    if (SeemsToHave(block)) continue;
    if (const char* const bytes = source(block)) Put(block, bytes);
  }
}

void SharedCache::Forget() { SetAnchor(std::nullopt); }

// ---- Blocks

bool SharedCache::IsAsAtAnchor(uint64_t block) const {
  return anchor_ && block < changed_from_ &&
         (changed_.empty() || !changed_.contains(static_cast<uint32_t>(block)));
}

// The block has not changed since the earlier of the two tips, so it is equal at both.
bool SharedCache::Fits(const Label& label, uint64_t block) const {
  const uint64_t since =
      MUTATION("volumes-shared-block-too-new") ? label.time : std::min(label.time, anchor_->time);
  return (label.chain == anchor_->chain || MUTATION("volumes-shared-chains-mixed")) &&
         label.block == block && SharedWord(MarkOf(block)).load() <= since;
}

bool SharedCache::SeemsToHave(uint64_t block) const {
  if (!IsAsAtAnchor(block) || SharedWord(IsReserved(block)).load() == 0) return false;
  Label label;
  std::memcpy(&label, LabelOf(block), sizeof label);
  return Fits(label, block);
}

bool SharedCache::Get(uint64_t block, BlockSpan to) const {
  if (!SeemsToHave(block)) return false;
  Label label;
  std::memcpy(&label, LabelOf(block), sizeof label);
  std::memcpy(to.data(), BytesOf(block), kBlockBytes);
  // The mark must be at least as new as the tip that the label names.
  std::atomic_thread_fence(std::memory_order_acquire);
  return Fits(label, block) &&
         (label.checksum == Checksum({to.data(), to.size()}, ChecksumOfFields(label)) ||
          MUTATION("volumes-torn-slot-served"));
}

bool SharedCache::Put(uint64_t block, const char* bytes) {
  if (!IsAsAtAnchor(block) || SharedWord(MarkOf(block)).load() > anchor_->time) return false;
  if (const SharedWord reserved(IsReserved(block)); reserved.load() == 0) {
    if (refused_ > 0 && --refused_ > 0) return false;
    const size_t slots = std::min(kChunkSlots, slots_ - block % slots_ / kChunkSlots * kChunkSlots);
    if (!memory_->Reserve(ChunkAt(block), kChunkLabelBytes + slots * kBlockBytes)) {
      refused_ = kPutsAfterRefusal;
      return false;
    }
    reserved.store(1);
  }
  Label label{anchor_->chain, anchor_->time, block, 0};
  label.checksum = Checksum({bytes, kBlockBytes}, ChecksumOfFields(label));
  std::atomic_thread_fence(std::memory_order_release);
  std::memcpy(BytesOf(block), bytes, kBlockBytes);
  std::memcpy(LabelOf(block), &label, sizeof label);
  return true;
}

}  // namespace cairn::volumes

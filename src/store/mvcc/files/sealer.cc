#include "src/store/mvcc/files/sealer.h"

#include <utility>

#include "src/base/mutation.h"

namespace cairn::mvcc {
namespace {

// The time from a compaction to its flush is at least this, and less than twice this. It is random,
// as the windows' sizes are, because members compact at the same entry. Later compactions wait for
// the same flush.
constexpr env::Duration kFlushAfterCompaction = env::seconds(5);

}  // namespace

Sealer::Sealer(env::Executor& executor, const StoreOptions& options, const AppliedPoint& applied,
               Memory& memory, SystemRecords& system, ChangeMarks& marks, Flusher& flusher)
    : executor_(executor),
      window_bytes_(options.window_bytes),
      max_sealed_windows_(options.max_sealed_windows),
      applied_(applied),
      memory_(memory),
      system_(system),
      marks_(marks),
      flusher_(flusher),
      open_bytes_(&memory.budget().sums().open_windows, window_bytes_),
      sealed_bytes_(&memory.budget().sums().sealed_windows, window_bytes_) {}

void Sealer::Start() {
  sealed_ = applied_.get();
  DrawLimit();
}

// Each window has its own limit. Members apply the same entries. If all flushed at the same moment,
// no majority would have free processors and disks.
void Sealer::DrawLimit() { limit_ = window_bytes_ - executor_.random().Below(window_bytes_ / 2); }

void Sealer::SealNow() {
  CHECK(!applied_.within_entry(), "a window holds only complete entries");
  const env::Time began = executor_.NowExact();
  wanted_ = false;
  open_bytes_.Set(0);
  sealed_bytes_.Add(memory_.window_bytes());
  SealedWindow sealed{.window = memory_.TakeWindow(applied_.revision()),
                      .point = applied_.get(),
                      .latest = memory_.view().latest,
                      .system = system_.TakeChanges(),
                      .marks = marks_.Take()};
  if (MUTATION("durable-point-behind")) sealed.point.applied = sealed_.applied;
  sealed_ = applied_.get();
  DrawLimit();
  flusher_.Add(std::move(sealed));
  counted_to_ = executor_.NowExact();
  sealing_ += counted_to_ - began;
}

// While the store is overloaded nothing is applied. The overload began after the last seal.
void Sealer::OnFlushed() {
  last_wait_ = std::exchange(sealing_, env::Duration(0));
  const bool was_overloaded = overloaded();
  sealed_bytes_.Subtract(flusher_.sealed().front().window->bytes());
  if (!was_overloaded) return;
  const env::Time now = executor_.NowExact();
  last_wait_ += now - std::exchange(counted_to_, now);
}

void Sealer::Seal() {
  if (applied_.within_entry()) {
    wanted_ = true;
  } else {
    SealNow();
  }
}

void Sealer::Flush() {
  if (applied_.entry().index != sealed_.applied.index || applied_.in_batch() || marks_.changed())
    Seal();
}

void Sealer::FlushCompactionSoon() {
  if (compaction_timer_.waiting()) return;
  const auto longer = static_cast<int64_t>(
      executor_.random().Below(static_cast<uint64_t>(kFlushAfterCompaction.count())));
  const env::Time at = executor_.Now() + kFlushAfterCompaction + env::Duration(longer);
  compaction_timer_.At(at, [this] { FlushCompaction(); });
}

void Sealer::FlushCompaction() {
  if (sealed_.compacted_revision < applied_.compacted_revision()) Flush();
}

bool Sealer::overloaded() const {
  return (flusher_.sealed().size() > max_sealed_windows_ && MemoryIsFull(0)) || WaitsForBudget();
}

bool Sealer::nearly_overloaded() const {
  return (flusher_.sealed().size() >= max_sealed_windows_ && MemoryIsFull(window_bytes_ / 2)) ||
         WaitsForBudget();
}

// A store without a sealed window has not caused the shortage, and goes on.
bool Sealer::WaitsForBudget() const {
  return sealed_bytes_.own() > 0 && memory_.budget().WindowsAreFull();
}

bool Sealer::MemoryIsFull(size_t more) const {
  return BytesOf(flusher_.sealed()) + memory_.window_bytes() + more >=
         (max_sealed_windows_ + 1) * window_bytes_;
}

}  // namespace cairn::mvcc

#include "src/store/mvcc/tables/merges.h"

#include <algorithm>
#include <utility>

#include "src/base/mutation.h"
#include "src/store/mvcc/tables/sweep.h"

namespace cairn::mvcc::tables {
namespace {

// A family is merged once skipping has cost about as much as the merge will.
constexpr uint64_t kSkipsForEachEntry = 4, kLeastSkips = 1 << 16;

uint64_t EntriesOf(const Runs& runs) {
  uint64_t entries = 0;
  for (const auto& run : runs) {
    for (const auto& table : run->tables) entries += table->facts().entries;
  }
  return entries;
}

bool HasDeadValues(const Runs& runs) {
  return std::ranges::any_of(runs, [](const auto& run) { return run->DeadValueBytes() > 0; });
}

}  // namespace

// A store closes on its loop, which must not wait for the removal of gigabytes.
Merges::~Merges() {
  for (const auto& merge : merges_) merge->LeaveFiles();
}

size_t Merges::MostRuns() const {
  return std::ranges::max_element(folder_.manifest()->families, {}, &Runs::size)->size();
}

Status Merges::RemoveHidden(bool thorough) {
  const std::lock_guard lock(mutex_);
  for (size_t i = 0; i < kFamilies; ++i) {
    const auto family = static_cast<Family>(i);
    if (!thorough && family != Family::kVersions && family != Family::kRevisions) continue;
    std::erase_if(merges_, [family](const auto& merge) { return merge->family() == family; });
    removals_[i] = {.thorough = thorough, .bound = bound_};
  }
  return OkStatus();
}

void Merges::WantRemoval(Family family, Cause cause) {
  std::optional<Removal>& removal = removals_[static_cast<size_t>(family)];
  if (!removal) removal = {.cause = cause, .bound = bound_};
}

bool Merges::ReadsWantMerge(size_t family) const {
  return skipped_[family] >= kLeastSkips + tolerated_[family];
}

bool Merges::ReadsWantMerge() const {
  for (size_t i = 0; i < kFamilies; ++i) {
    if (ReadsWantMerge(i)) return true;
  }
  return false;
}

bool Merges::BeginGarbageEstimate() {
  if (folder_.bytes() < folder_.site().options.small_file_bytes()) return false;
  estimate_due_ = true;
  return true;
}

Result<uint64_t> Merges::StepEstimate() {
  if (!estimate_) {
    estimate_due_ = false;
    estimate_.emplace(bound_);
  }
  const Options& options = folder_.site().options;
  const std::shared_ptr<const Manifest> manifest = folder_.manifest();
  const Result<uint64_t> read = estimate_->Step((*manifest)[Family::kVersions], options.step_bytes);
  if (estimate_->done() &&
      estimate_->hidden_bytes() > std::max(estimate_->kept_bytes(), options.small_file_bytes())) {
    WantRemoval(Family::kVersions, Cause::kEstimate);
  }
  if (!read.ok() || estimate_->done()) estimate_.reset();
  return read;
}

// A merge must leave the disk's reserve alone, or puts would be refused while it runs.
// False: it is not worth a sweep.
bool Merges::BeginRemoval(Family family, const Runs& runs, Removal& removal) {
  const MergePlan all{0, runs.size(), removal.rewrite};
  std::unique_ptr<MergeWork> work =
      std::make_unique<Merge>(folder_, family, runs, all, removal.bound);
  const Site& site = folder_.site();
  if (RoomBytesIn(site.system, site.folder) < RoomToMove(work->bytes_left()) &&
      !MUTATION("removal-needs-room-for-all")) {
    if (removal.cause == Cause::kReads) return false;
    work = std::make_unique<Sweep>(folder_, family, runs, removal.thorough, removal.bound);
  }
  removal.merge = merges_.emplace_back(std::move(work)).get();
  return true;
}

// Begins a merge of the family, if one is due.
Status Merges::Plan(Family family, const Runs& runs) {
  const auto is_taken = [&](const std::shared_ptr<const Run>& run) {
    return std::ranges::find(merges_, run.get(), &MergeWork::newest) != merges_.end();
  };
  const auto idle = static_cast<size_t>(std::ranges::find_if(runs, is_taken) - runs.begin());
  std::optional<Removal>& removal = removals_[static_cast<size_t>(family)];
  if (runs.empty()) removal.reset();
  Status refused;
  if (removal && removal->lacks_room) {
    refused = NoRoomToMerge();
  } else if (removal && idle == runs.size()) {
    if (BeginRemoval(family, runs, *removal)) return OkStatus();
    removal.reset();
  }
  const int64_t bound = bound_;
  for (const MergePlan& plan : PlanMerges(family, runs, idle, bound, folder_.site().options)) {
    auto merge = std::make_unique<Merge>(folder_, family, runs, plan, bound);
    if (HasRoom(folder_.site(), merge->bytes_left())) {
      merges_.push_back(std::move(merge));
      break;
    }
    refused = NoRoomToMerge();
  }
  return refused;
}

// An error: there is no room for some merge. Others may have begun.
Status Merges::PlanAll() {
  const std::shared_ptr<const Manifest> manifest = folder_.manifest();
  Status room;
  for (size_t i = 0; i < kFamilies; ++i) {
    tolerated_[i] = kSkipsForEachEntry * EntriesOf(manifest->families[i]);
    if (ReadsWantMerge(i)) {
      skipped_[i] = 0;
      WantRemoval(static_cast<Family>(i), Cause::kReads);
    }
    if (Status s = Plan(static_cast<Family>(i), manifest->families[i]); !s.ok()) room = s;
  }
  return room;
}

// A removal that has failed begins again. Which values are dead shows only at the end of a merge, so
// a thorough one may need a second.
void Merges::OnEnded(const MergeWork& merge) {
  std::optional<Removal>& removal = removals_[static_cast<size_t>(merge.family())];
  if (!removal || removal->merge != &merge) return;
  removal->merge = nullptr;
  if (!merge.done()) return;
  // What was counted so far is gone.
  skipped_[static_cast<size_t>(merge.family())] = 0;
  if (merge.family() == Family::kVersions && estimate_) estimate_.emplace(bound_);
  RetryRemovals();
  if (removal->thorough && removal->rewrite != MergePlan::Rewrite::kDeadValues &&
      HasDeadValues((*folder_.manifest())[merge.family()])) {
    removal->rewrite = MergePlan::Rewrite::kDeadValues;
  } else {
    removal.reset();
  }
}

void Merges::RetryRemovals() {
  for (std::optional<Removal>& removal : removals_) {
    if (removal) removal->lacks_room = false;
  }
}

Result<SortedFiles::MergeStep> Merges::Step(uint64_t most_bytes) {
  using Next = SortedFiles::MergeStep::Next;
  const std::lock_guard lock(mutex_);
  if (Status s = folder_.failure(); !s.ok()) return s;
  const Status room = PlanAll();
  SortedFiles::MergeStep step;
  const auto least = std::ranges::min_element(merges_, {}, &MergeWork::bytes_left);
  if (least != merges_.end() && (*least)->bytes_left() <= most_bytes) {
    MergeWork& merge = **least;
    std::optional<Removal>& removal = removals_[static_cast<size_t>(merge.family())];
    const bool removes = removal && removal->merge == &merge;
    const Result<uint64_t> read = merge.Step();
    const bool waits = removes && read.status().code() == StatusCode::kResourceExhausted;
    if (waits) removal->lacks_room = true;
    if (removes && !read.ok() && removal->cause != Cause::kRemoveHidden) removal.reset();
    if (!read.ok() || merge.done()) {
      OnEnded(merge);
      merges_.erase(least);
    }
    if (!read.ok() && !waits) return read.status();
    step.background_bytes = removes && read.ok() ? *read : 0;
    step.next = MostRuns() > folder_.site().options.most_runs / 4 * 3 ? Next::kUrgent : Next::kNow;
  } else if (most_bytes == UINT64_MAX && (estimate_ || estimate_due_)) {
    const Result<uint64_t> read = StepEstimate();
    if (!read.ok()) return read.status();
    step.background_bytes = step.estimate_bytes = *read;
    step.next = Next::kNow;
  }
  const bool removed = folder_.RemoveReplaced();
  if (step.next == Next::kNothing && !room.ok()) {
    RetryRemovals();
    return room;
  }
  if (step.next == Next::kNothing && !removed) step.next = Next::kLater;
  step.removing = std::ranges::any_of(removals_, [](const std::optional<Removal>& removal) {
    return removal && removal->cause == Cause::kRemoveHidden;
  });
  step.keeps_dead_values = HasDeadValues((*folder_.manifest())[Family::kVersions]);
  return step;
}

void Merges::CatchUp() {
  while (!stopped_ && MostRuns() > folder_.site().options.most_runs) {
    const Result<SortedFiles::MergeStep> step = Step(8 * folder_.site().options.file_bytes);
    if (!step.ok() || step->next != SortedFiles::MergeStep::Next::kUrgent) return;
  }
}

}  // namespace cairn::mvcc::tables

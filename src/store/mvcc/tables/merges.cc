#include "src/store/mvcc/tables/merges.h"

#include <algorithm>

namespace cairn::mvcc::tables {
namespace {

bool HasDeadValues(const Runs& runs) {
  return std::ranges::any_of(runs, [](const auto& run) { return run->DeadValueBytes() > 0; });
}

}  // namespace

// A store closes on its loop, which must not wait for the removal of gigabytes.
Merges::~Merges() {
  for (Merge& merge : merges_) merge.LeaveFiles();
}

size_t Merges::MostRuns() const {
  return std::ranges::max_element(folder_.manifest()->families, {}, &Runs::size)->size();
}

// Data that is moved exists twice for a while. A full disk would be worse than a large store.
Status Merges::CheckRoom(uint64_t bytes) const {
  const auto space = folder_.site().system.Space(folder_.site().folder);
  if (!space.ok() || space->free_bytes >= bytes + bytes / 4) return OkStatus();
  return {StatusCode::kResourceExhausted, "store: no room on the disk to merge its files"};
}

Status Merges::RemoveHidden(bool thorough) {
  const std::lock_guard lock(mutex_);
  for (size_t i = 0; i < kFamilies; ++i) {
    const auto family = static_cast<Family>(i);
    if (!thorough && family != Family::kVersions && family != Family::kRevisions) continue;
    std::erase_if(merges_, [family](const Merge& merge) { return merge.family() == family; });
    removals_[i] = {.thorough = thorough, .bound = bound_};
  }
  return OkStatus();
}

// Begins a merge of the family, if one is due.
Status Merges::Plan(Family family, const Runs& runs) {
  const auto is_taken = [&](const std::shared_ptr<const Run>& run) {
    return std::ranges::find(merges_, run.get(), &Merge::newest) != merges_.end();
  };
  const auto idle = static_cast<size_t>(std::ranges::find_if(runs, is_taken) - runs.begin());
  const auto begin = [&](const MergePlan& plan, int64_t bound) {
    Status room = CheckRoom(merges_.emplace_back(folder_, family, runs, plan, bound).bytes_left());
    if (!room.ok()) merges_.pop_back();
    return room;
  };
  std::optional<Removal>& removal = removals_[static_cast<size_t>(family)];
  if (runs.empty()) removal.reset();
  Status refused;
  if (removal && idle == runs.size()) {
    refused = begin({0, idle, removal->rewrite}, removal->bound);
    if (refused.ok()) {
      removal->merge = &merges_.back();
      return refused;
    }
  }
  const int64_t bound = bound_;
  for (const MergePlan& plan : PlanMerges(family, runs, idle, bound, folder_.site().options)) {
    const Status room = begin(plan, bound);
    if (room.ok()) break;
    refused = room;
  }
  return refused;
}

// An error: there is no room for some merge. Others may have begun.
Status Merges::PlanAll() {
  const std::shared_ptr<const Manifest> manifest = folder_.manifest();
  Status room;
  for (size_t i = 0; i < kFamilies; ++i) {
    if (Status s = Plan(static_cast<Family>(i), manifest->families[i]); !s.ok()) room = s;
  }
  return room;
}

// A removal that has failed begins again. Which values are dead shows only at the end of a merge, so
// a thorough one may need a second.
void Merges::OnEnded(const Merge& merge) {
  std::optional<Removal>& removal = removals_[static_cast<size_t>(merge.family())];
  if (!removal || removal->merge != &merge) return;
  removal->merge = nullptr;
  if (!merge.done()) return;
  if (removal->thorough && removal->rewrite != MergePlan::Rewrite::kDeadValues &&
      HasDeadValues((*folder_.manifest())[merge.family()])) {
    removal->rewrite = MergePlan::Rewrite::kDeadValues;
  } else {
    removal.reset();
  }
}

Result<SortedFiles::MergeStep> Merges::Step(uint64_t most_bytes) {
  using Next = SortedFiles::MergeStep::Next;
  const std::lock_guard lock(mutex_);
  if (Status s = folder_.failure(); !s.ok()) return s;
  const Status room = PlanAll();
  SortedFiles::MergeStep step;
  const auto merge = std::ranges::min_element(merges_, {}, &Merge::bytes_left);
  if (merge != merges_.end() && merge->bytes_left() <= most_bytes) {
    const std::optional<Removal>& removal = removals_[static_cast<size_t>(merge->family())];
    const bool removes = removal && removal->merge == &*merge;
    const Result<uint64_t> read = merge->Step();
    if (!read.ok() || merge->done()) {
      OnEnded(*merge);
      merges_.erase(merge);
    }
    if (!read.ok()) return read.status();
    step.unhurried_bytes = removes ? *read : 0;
    step.next = MostRuns() > folder_.site().options.most_runs / 4 * 3 ? Next::kUrgent : Next::kNow;
  }
  const bool removed = folder_.RemoveReplaced();
  if (step.next == Next::kNothing && !room.ok()) return room;
  if (step.next == Next::kNothing && !removed) step.next = Next::kLater;
  step.removing = std::ranges::any_of(removals_, &std::optional<Removal>::has_value);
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

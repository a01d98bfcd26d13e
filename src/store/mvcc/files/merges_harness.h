// For tests: merges without a store that would run their steps.
#pragma once

#include "src/store/mvcc/files/sorted_files.h"

namespace cairn::mvcc {

// Runs steps until none is due.
inline Status FinishMerges(SortedFiles& files) {
  while (true) {
    const Result<SortedFiles::MergeStep> step = files.MergeSome();
    if (!step.ok() || step->next < SortedFiles::MergeStep::Next::kNow) return step.status();
  }
}

inline Status RemoveAllHidden(SortedFiles& files, bool thorough = true) {
  const Status begun = files.RemoveHidden(thorough);
  return begun.ok() ? FinishMerges(files) : begun;
}

}  // namespace cairn::mvcc

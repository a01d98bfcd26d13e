// Merges sorted runs. Of equal keys, those of an earlier run come first.
#pragma once

#include <cstdint>
#include <vector>

#include "src/services/jobs/core/context.h"
#include "src/services/jobs/core/map_file.h"

namespace cairn::jobs {

// Each run has `partitions` ranges. With more runs than Buffers::merge_width, it first merges some
// into temporary files. It removes the runs that the task has made, and moves the progress to 1.
void MergeRuns(TaskContext& context, std::vector<SortedRun> runs, uint32_t partitions,
               RecordSink& out);

}  // namespace cairn::jobs

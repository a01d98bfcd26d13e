// Reads the records of a split, and makes of them the lines that the mapper gets.
#pragma once

#include <cstdint>
#include <functional>
#include <string_view>

#include "src/services/jobs/core/context.h"

namespace cairn::jobs {

enum class RecordChoice { kTake, kLeave, kStop };
// Gets each record, with its number in the split.
using RecordFilter = std::function<RecordChoice(uint64_t number, std::string_view record)>;

// `filter` may be empty. Returns how many records it has taken.
uint64_t ReadSplit(TaskContext& context, const MapTask& task, const RecordFilter& filter,
                   LineSink& out);

}  // namespace cairn::jobs

// How many tasks of a local job run at once, and how much memory each gets.
#pragma once

#include <cstdint>

#include "src/services/jobs/core/task.h"
#include "src/services/jobs/spec/spec.h"

namespace cairn::jobs {

struct Machine {
  uint64_t cores = 1;
  uint64_t memory_bytes = 0;  // for the buffers of all tasks together
  uint64_t descriptors = 0;
};

// The memory is half of the control group's limit, or a quarter of the machine's. The programs and
// the page cache need the rest.
Machine ThisMachine();

struct Slots {
  uint32_t count = 1;  // at least 1
  Buffers buffers;
};

Slots SlotsFor(const Spec& spec, const Phase& phase, uint32_t tasks, const Machine& machine);

}  // namespace cairn::jobs

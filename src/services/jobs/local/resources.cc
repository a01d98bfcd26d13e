#include "src/services/jobs/local/resources.h"

#include <unistd.h>

#include <algorithm>

#include "src/env/posix/limits.h"

namespace cairn::jobs {

Machine ThisMachine() {
  const uint64_t physical = static_cast<uint64_t>(::sysconf(_SC_PHYS_PAGES)) *
                            static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  return {env::posix::CoreLimit(), std::min(env::posix::MemoryLimit() / 2, physical / 4),
          env::posix::RaiseOpenFileLimit()};
}

Slots SlotsFor(const Spec& spec, const Phase& phase, uint32_t tasks, const Machine& machine) {
  constexpr uint64_t kLeastSortBytes = 8 << 20;
  Slots slots;
  Buffers& buffers = slots.buffers;
  const uint64_t fixed = 8 * buffers.buffer_bytes + buffers.merge_width * buffers.block_bytes +
                         (&phase == &spec.map ? spec.window_bytes - kUsualWindowBytes : 0);
  const uint64_t least_sort = std::min(spec.sort_bytes, kLeastSortBytes);
  const uint64_t count = std::min({phase.local_tasks > 0 ? phase.local_tasks : machine.cores,
                                   uint64_t{tasks}, machine.memory_bytes / (fixed + least_sort),
                                   machine.descriptors / (buffers.merge_width + 32)});
  slots.count = std::max(static_cast<uint32_t>(count), 1U);
  const uint64_t share = std::max(machine.memory_bytes / slots.count, fixed + least_sort);
  buffers.sort_bytes = std::min(spec.sort_bytes, share - fixed);
  return slots;
}

}  // namespace cairn::jobs

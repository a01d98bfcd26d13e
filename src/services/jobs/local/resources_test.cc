#include "src/services/jobs/local/resources.h"

#include <gtest/gtest.h>

namespace cairn::jobs::resources_test {

constexpr uint64_t kMiB = 1 << 20;

TEST(ResourcesTest, AllCoresWorkIfThereIsRoom) {
  Spec spec;
  const Machine machine{8, 4096 * kMiB, 1 << 20};
  EXPECT_EQ(SlotsFor(spec, spec.map, 100, machine).count, 8U);
  EXPECT_EQ(SlotsFor(spec, spec.map, 100, machine).buffers.sort_bytes, 100 * kMiB);
  EXPECT_EQ(SlotsFor(spec, spec.map, 3, machine).count, 3U);
  spec.map.local_tasks = 20;
  EXPECT_EQ(SlotsFor(spec, spec.map, 100, machine).count, 20U);
}

TEST(ResourcesTest, AllTasksTogetherStayWithinTheMachine) {
  const Spec spec;
  for (const uint64_t cores : {1, 2, 8, 64, 512}) {
    const Slots slots = SlotsFor(spec, spec.map, 1000, {cores, 128 * kMiB, 1 << 20});
    const Buffers& each = slots.buffers;
    EXPECT_GE(slots.count, std::min<uint64_t>(cores, 8));
    EXPECT_LE(slots.count *
                  (each.sort_bytes + 8 * each.buffer_bytes + each.merge_width * each.block_bytes),
              128 * kMiB);
  }
  EXPECT_EQ(SlotsFor(spec, spec.map, 1000, {64, 4096 * kMiB, 256}).count, 2U);
  const Slots tiny = SlotsFor(spec, spec.map, 1000, {4, 0, 0});
  EXPECT_EQ(tiny.count, 1U);
  EXPECT_EQ(tiny.buffers.sort_bytes, 8 * kMiB);
}

}  // namespace cairn::jobs::resources_test

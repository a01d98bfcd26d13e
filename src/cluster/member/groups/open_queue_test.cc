#include "src/cluster/member/groups/open_queue.h"

#include <gtest/gtest.h>

#include <vector>

#include "src/replication/wal/testing/memory_env.h"

namespace cairn::member::open_queue_test {
namespace {

TEST(OpenQueueTest, GroupsThatSomebodyWaitsForGoFirst) {
  wal::testing::HandLoop loop(1);
  OpenQueue queue(loop);
  std::vector<uint64_t> opened;
  for (uint64_t id = 1; id <= 10; ++id) {
    queue.Add(
        GroupId(id), [] {}, [&opened, id] { opened.push_back(id); });
  }
  queue.Prioritize(GroupId(10), OpenQueue::Asker::kClient);
  for (const uint64_t id : {8u, 9u, 10u, 8u})
    queue.Prioritize(GroupId(id), OpenQueue::Asker::kPeer);
  // The first lane works while it has a job, so 2 to 4 wait in theirs.
  while (loop.Work("open")) loop.Turn();
  EXPECT_EQ(opened, (std::vector<uint64_t>{1, 10, 9, 8, 5, 6, 7, 2, 3, 4}));
}

}  // namespace
}  // namespace cairn::member::open_queue_test

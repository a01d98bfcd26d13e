#include "src/services/volumes/api/recent_writers.h"

#include <gtest/gtest.h>

namespace cairn::volumes::recent_writers_test {
namespace {

constexpr env::Duration kIdle = env::seconds(1);

TEST(RecentWriters, AwaitsEachSessionOnItsNewestStream) {
  RecentWriters writers;
  writers.Inherit({{'a', 1}, {'b', 7}}, {});
  EXPECT_FALSE(writers.Report({'c', 9}));
  EXPECT_FALSE(writers.Report({'b', 6}));
  EXPECT_FALSE(writers.Report({'a', 3}));
  EXPECT_TRUE(writers.Report({'b', 7}));
  EXPECT_FALSE(writers.Report({'b', 8}));
}

TEST(RecentWriters, ListsAStreamOnce) {
  RecentWriters writers;
  writers.Note({'a', 1}, {});
  EXPECT_EQ(writers.TakeChange(), (WriterList{{'a', 1}}));
  writers.Note({'a', 5}, {});
  EXPECT_FALSE(writers.TakeChange());
  writers.OnProposed(true);
  for (const bool applied : {false, true}) {
    EXPECT_FALSE(writers.IsListed('a'));
    EXPECT_EQ(writers.TakeChange(), (WriterList{{'a', 5}}));
    writers.OnProposed(applied);
  }
  writers.Note({'a', 5}, {});
  writers.Keep({'a', 9}, {});
  EXPECT_TRUE(writers.IsListed('a'));
  EXPECT_FALSE(writers.TakeChange());
}

TEST(RecentWriters, ASessionThatReturnsDuringItsRemovalMustBeListedAgain) {
  RecentWriters writers;
  writers.Inherit({{'a', 1}, {'b', 1}, {'c', 4}}, {});
  const env::Time now = env::Time() + kIdle;
  writers.Keep({'b', 2}, now);
  writers.Keep({'c', 4}, now);
  writers.Leave({'b', 2});
  writers.Leave({'c', 3});
  EXPECT_TRUE(writers.MaybeDrop(kIdle, now));
  EXPECT_EQ(writers.TakeChange(), (WriterList{{'c', 4}}));
  writers.Note({'a', 1}, now);
  writers.OnProposed(true);
  EXPECT_FALSE(writers.IsListed('a'));
  EXPECT_EQ(writers.TakeChange(), (WriterList{{'a', 1}, {'c', 4}}));
}

}  // namespace
}  // namespace cairn::volumes::recent_writers_test

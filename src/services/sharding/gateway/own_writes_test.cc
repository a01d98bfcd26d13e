#include "src/services/sharding/gateway/own_writes.h"

#include <gtest/gtest.h>

namespace cairn::sharding::own_writes_test {

TEST(OwnWritesTest, AllLoopsShareThemAlsoWithDifferentLists) {
  const GroupId stays(3), replaced(4), successor(5);
  const ShardList before{1, {{stays, {"", "m"}}, {replaced, {"m", ""}}}};
  const ShardList after{2, {{stays, {"", "m"}}, {successor, {"m", ""}}}};
  OwnWrites ahead, behind = ahead;
  ahead.Note(before, replaced, 10);
  behind.Note(before, replaced, 9);
  EXPECT_EQ(behind.NewestIn(before, replaced), 10);

  ahead.Note(after, successor, 20);
  EXPECT_EQ(behind.NewestIn(before, replaced), std::nullopt);
  behind.Note(before, stays, 21);
  EXPECT_EQ(ahead.NewestIn(after, stays), 21);
  EXPECT_EQ(behind.NewestIn(after, successor), 20);

  ahead.NoteInAll(30);
  EXPECT_EQ(behind.NewestIn(after, stays), 30);
  behind.Narrow({.revision = 30, .list = std::make_shared<ShardList>(after), .items = {2, 30}});
  EXPECT_EQ(ahead.NewestIn(after, stays), 21);
  EXPECT_EQ(ahead.NewestIn(after, successor), 30);
}

}  // namespace cairn::sharding::own_writes_test

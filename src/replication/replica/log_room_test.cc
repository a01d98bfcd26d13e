#include "src/replication/replica/log_room.h"

#include <gtest/gtest.h>

#include <string>

namespace cairn::replica::log_room_test {
namespace {

TEST(LogRoomTest, BothTakeTurnsInGoingFirst) {
  LogRoom room;
  std::string order;
  const auto share = [&](bool ours_fit, bool forwarded_fit) {
    room.Share(
        [&] {
          order += 'o';
          return ours_fit;
        },
        [&] {
          order += 'f';
          return forwarded_fit;
        });
  };
  share(true, true);
  share(true, true);
  EXPECT_EQ(order, "foof");
  share(true, false);
  share(true, true);
  EXPECT_EQ(order,
            "foof"
            "fofo")
      << "whoever found no room is first again";
}

TEST(LogRoomTest, AFullLogIsTriedAgainInTheNextTurn) {
  LogRoom room;
  room.FoundFull();
  bool was_full = true;
  const auto look = [&] {
    was_full = room.full();
    return true;
  };
  const auto fill = [&] {
    room.FoundFull();
    return false;
  };
  room.Share(fill, look);
  EXPECT_FALSE(was_full);
  EXPECT_TRUE(room.full());
}

}  // namespace
}  // namespace cairn::replica::log_room_test

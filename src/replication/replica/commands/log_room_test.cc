#include "src/replication/replica/commands/log_room.h"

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
  const auto measure = [&] {
    was_full = room.full();
    return true;
  };
  const auto fill = [&] {
    room.FoundFull();
    return false;
  };
  room.Share(fill, measure);
  EXPECT_FALSE(was_full);
  EXPECT_TRUE(room.full());
}

TEST(LogRoomTest, AWindowCountsTheCommandsOfItsTermOnly) {
  LogRoom room;
  const auto is_full = [&](Term term, uint64_t end) {
    room.EndAt(term, LogIndex(end));
    room.Share([] { return true; }, [] { return true; });
    return room.full();
  };
  EXPECT_FALSE(is_full(Term(1), 10));
  room.NoteAppended({Term(1), LogIndex(10)});
  EXPECT_TRUE(room.full());
  EXPECT_TRUE(is_full(Term(1), 10));
  EXPECT_FALSE(is_full(Term(1), 11));
  EXPECT_FALSE(is_full(Term(3), 5));
}

}  // namespace
}  // namespace cairn::replica::log_room_test

// Members that move. The tests follow the steps in docs/using/library.md#the-ready-node.
#include "src/library/node/group_harness.h"

namespace cairn::node::addresses_sim_test {
namespace {

constexpr const char* kElsewhere = "elsewhere:7000";

// Starts the node again, with this one address changed in its options.
void Restart(Group& group, uint64_t id, uint64_t mover, const std::string& address) {
  group.host(id).Kill(env::sim::CrashKind::kProcess);
  Settings own = group.settings;
  own.id = id;
  own.members[mover] = address;
  group.StartWith(id, own, group.oracle);
}

void ExpectAllWork(Group& group) {
  group.world.RunFor(env::seconds(3));
  ASSERT_NE(group.Settle(), 0u);
  for (const auto& [id, life] : group.lives) EXPECT_EQ(group.Write(id).error, "") << id;
}

// Node 4 takes the address that node 3 has left.
Reply AddAtTheOldAddress(Group& group) {
  return group.Call(2, Change{Change::Kind::kAddLearner, NodeId(4), Group::AddressOf(3)});
}

TEST(Addresses, NewOptionsMoveAMemberInEveryOrderOfRestarts) {
  std::vector<uint64_t> order = {1, 2, 3};
  do {
    SCOPED_TRACE(testing::PrintToString(order));
    Trio trio;
    for (const uint64_t id : order) {
      Restart(trio, id, 3, kElsewhere);
      ExpectAllWork(trio);
    }
    EXPECT_EQ(AddAtTheOldAddress(trio).error, "");
  } while (std::ranges::next_permutation(order).found);
}

TEST(Addresses, TheCallMovesALeaderOrAFollowerBeforeOrAfterItsRestart) {
  for (const uint64_t mover : {1, 2}) {
    for (const bool call_first : {true, false}) {
      SCOPED_TRACE(testing::Message() << mover << " " << call_first);
      Group pair(1, /*founders=*/2);  // it can spare nobody
      pair.StartAll();
      ASSERT_TRUE(pair.Call(pair.Settle(), Transfer{NodeId(1)}).ok());
      for (const bool call : {call_first, !call_first}) {
        if (call) {
          EXPECT_EQ(pair.Call(2, Move(mover, kElsewhere)).error, "");
        } else {
          Restart(pair, mover, mover, kElsewhere);
        }
        ExpectAllWork(pair);
      }
      for (const uint64_t id : {1, 2})
        EXPECT_EQ(pair.Info(id).members[mover - 1].address, kElsewhere);
    }
  }
}

TEST(Addresses, TheCallOutlastsOldOptionsSnapshotsAndALostDisk) {
  Trio trio;
  ASSERT_EQ(trio.Call(1, Move(3, kElsewhere)).error, "");
  trio.OutgrowTheLog();
  for (const uint64_t id : {1, 2}) trio.Kill(id);
  trio.Wipe(3);
  trio.Start(1);
  trio.Start(2);
  Restart(trio, 3, 3, kElsewhere);
  ExpectAllWork(trio);
  for (const uint64_t id : {1, 2, 3}) EXPECT_EQ(trio.Info(id).members[2].address, kElsewhere);
}

TEST(Addresses, AllMoveAtOnce) {
  Trio trio;
  for (auto& [id, address] : trio.settings.members) {
    trio.Kill(id);
    address = "new-" + address;
  }
  trio.StartAll();
  ExpectAllWork(trio);
}

TEST(Addresses, TheDirectoryKnowsMembersThatTheOptionsLack) {
  Trio trio;
  const auto all = trio.settings.members;
  for (const auto& [id, address] : all) trio.Kill(id);
  for (const auto& [id, address] : all) {
    trio.settings.members = {{id, address}};
    trio.Start(id);
  }
  ExpectAllWork(trio);
}

TEST(Addresses, WrongMovesAreRefusedAndTheAdviceWorks) {
  Trio trio;
  ExpectFailure(trio.Call(2, Move(9, kElsewhere)), Outcome::kRefused, "not a member");
  ExpectFailure(trio.Call(2, Move(3, Group::AddressOf(1))), Outcome::kRefused, "node 1 has this");
  Restart(trio, 3, 3, kElsewhere);
  ExpectFailure(AddAtTheOldAddress(trio), Outcome::kRefused, "call ChangeAddress");
  EXPECT_EQ(trio.Call(2, Move(3, kElsewhere)).error, "");
  EXPECT_EQ(AddAtTheOldAddress(trio).error, "");
  trio.settings.members[3] = kElsewhere;
  Restart(trio, trio.AddHost(), 4, Group::AddressOf(3));
  ExpectAllWork(trio);
  EXPECT_EQ(trio.Call(2, Promote(4)).error, "");
}

}  // namespace
}  // namespace cairn::node::addresses_sim_test

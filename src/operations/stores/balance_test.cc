#include "src/operations/stores/balance.h"

#include <gtest/gtest.h>

#include <algorithm>
#include <map>

namespace cairn::stores::balance_test {

class BalanceTest : public ::testing::Test {
 protected:
  // Each member is a letter.
  void AddMembers(const std::string& names) {
    for (const char name : names) {
      cairnpb::Member& member = *report_.add_members();
      member.set_name({name});
      member.set_role(cairnpb::Member::FOLLOWER);
      member.set_state(cairnpb::Member::OK);
    }
  }
  // The first member leads, and has twice the load of the others.
  cairnpb::Store& AddStore(const std::string& members, float load = 0, bool balanced = true) {
    cairnpb::Store& store = *report_.add_stores();
    store.set_id(report_.stores_size());
    store.set_state(cairnpb::Store::OK);
    store.set_balanced(balanced);
    store.set_leader(members.substr(0, 1));
    for (const char name : members) {
      cairnpb::Store::Copy& copy = *store.add_copies();
      copy.set_member({name});
      copy.set_load(name == members.front() ? load : load / 2);
    }
    return store;
  }
  // Moves copies until no step is left, and returns how many each member has.
  std::map<std::string, int> Settle() {
    for (int steps = 0; const auto step = NextBalanceStep(report_); ++steps) {
      if (steps == 100 || step->leader) return {};
      auto& copies =
          *report_.mutable_stores(static_cast<int>(step->group.value) - 1)->mutable_copies();
      std::ranges::find(copies, step->from, &cairnpb::Store::Copy::member)->set_member(step->to);
    }
    std::map<std::string, int> counts;
    for (const cairnpb::Store& store : report_.stores()) {
      for (const cairnpb::Store::Copy& copy : store.copies()) ++counts[copy.member()];
    }
    return counts;
  }

  cairnpb::Report report_;
};

TEST_F(BalanceTest, CopiesSpreadOverZonesAndStayThere) {
  AddMembers("abcde");
  for (int i = 0; i < 3; ++i) report_.mutable_members(i)->mutable_machine()->set_zone("one");
  for (int i = 0; i < 6; ++i) AddStore("abc");
  std::map<std::string, int> counts = Settle();
  EXPECT_EQ(counts["d"], 6);
  EXPECT_EQ(counts["e"], 6);
}

TEST_F(BalanceTest, ANewMemberGetsItsShareAlsoInALargeCluster) {
  AddMembers("abcdefghij");
  for (int i = 0; i < 10; ++i) {
    for (const char* members : {"abc", "def", "ghi"}) AddStore(members);
  }
  const std::map<std::string, int> counts = Settle();
  ASSERT_EQ(counts.size(), 10u);
  for (const auto& [member, count] : counts) EXPECT_TRUE(count >= 8 && count <= 10) << member;
}

TEST_F(BalanceTest, NothingOfAStoreMovesUnderCorrupt) {
  AddMembers("abcd");
  for (int i = 0; i < 4; ++i) AddStore("abc", 0.4f).add_alarms("NOSPACE");
  EXPECT_TRUE(NextBalanceStep(report_).has_value());
  for (cairnpb::Store& store : *report_.mutable_stores()) store.add_alarms("CORRUPT");
  EXPECT_FALSE(NextBalanceStep(report_).has_value());
}

TEST_F(BalanceTest, ALeaderMovesBeforeACopy) {
  AddMembers("abcd");
  AddStore("abc", 0.4f);
  AddStore("abd", 0.4f);
  EXPECT_EQ(NextBalanceStep(report_), (BalanceStep{GroupId(1), "a", "c", true}));
}

TEST_F(BalanceTest, NothingMovesThatWouldNotHelpOrIsNotWanted) {
  AddMembers("abcd");
  AddStore("abc", 0.9f);
  EXPECT_FALSE(NextBalanceStep(report_)) << "another member would be just as busy";
  report_.clear_stores();
  for (int i = 0; i < 4; ++i) AddStore("abc", 0, /*balanced=*/false);
  EXPECT_FALSE(NextBalanceStep(report_));
  cairnpb::Store& wanted = AddStore("abc");
  EXPECT_EQ(NextBalanceStep(report_), (BalanceStep{GroupId(5), "a", "d", false}));
  wanted.set_moving(true);
  EXPECT_FALSE(NextBalanceStep(report_));
  wanted.set_moving(false);
  report_.mutable_members(1)->set_state(cairnpb::Member::DOWN);
  EXPECT_FALSE(NextBalanceStep(report_));
}

TEST_F(BalanceTest, NoCopyMovesToADiskWithoutRoom) {
  AddMembers("ab");
  for (int i = 0; i < 2; ++i) AddStore("a").mutable_copies(0)->set_data_bytes(1 << 30);
  cairnpb::Disk& disk = *report_.mutable_members(1)->mutable_machine()->add_disks();
  disk.set_use("data");
  disk.set_total_bytes(uint64_t{100} << 30);
  disk.set_free_bytes(uint64_t{2} << 30);
  EXPECT_FALSE(NextBalanceStep(report_));
  disk.set_free_bytes(uint64_t{4} << 30);
  EXPECT_TRUE(NextBalanceStep(report_));
}

}  // namespace cairn::stores::balance_test

// How soon a new cluster and its first stores serve, and on how many members, in simulated time.
#include <gtest/gtest.h>

#include <optional>

#include "src/cluster/member/trio_harness.h"

namespace cairn::member::founding_sim_test {
namespace {

using env::milliseconds;
using env::seconds;

class Founders : public TrioBase {
 public:
  explicit Founders(uint64_t seed) : TrioBase(seed) {}
  ~Founders() { End(); }
  using TrioBase::Until;

  // No timeout ends within the tests' bounds, unless `hasty`.
  void Run(size_t i, bool hasty = false) {
    Start(i, [hasty](MemberOptions& o, env::sim::Process&) {
      if (hasty) return;
      o.replica.heartbeat_interval = seconds(1);
      o.replica.election_timeout = seconds(10);
    });
    EXPECT_TRUE(Until([&] { return members_[i] != nullptr; }));
  }
  void RunFor(env::Duration time) { world_.RunFor(time); }
  void SlowDown(size_t i, uint32_t factor) { hosts_[i]->disk().faults().sync_slowdown = factor; }
  bool Serves(size_t i) { return members_[i]->versions().served(); }
  bool Reaches(size_t i, size_t other) { return processes_[i]->Reaches(first_[other].id); }
  bool HasPublished(size_t i) { return members_[0]->versions().HasPublished(first_[i].id); }
  bool HasLeader() { return members_[0]->replica().leader() != kNobody; }

  // Asks for a store at the first member.
  void Create() {
    FirstLoop(0).Post([this] {
      processes_[0]->admin().Create({.name = "a", .where = {.copies = placement::kEverywhere}},
                                    FirstLoop(0).Now() + seconds(5),
                                    [](const auto& made) { EXPECT_TRUE(made.ok()); });
    });
  }
  const placement::StoreRecord* Store() { return processes_[0]->stores().Find("a"); }
  bool StoreHasLeader() {
    return Store() != nullptr && processes_[0]->StatusOf(Store()->group).leader != kNobody;
  }
};

TEST(Founding, ThreeFoundersAndTheirStoreWaitForNoTimeout) {
  for (uint64_t seed = 1; seed <= 9; ++seed) {
    Founders trio(seed);
    for (size_t i = 0; i < TrioBase::kMembers; ++i) trio.Run(i);
    ASSERT_TRUE(trio.Until(milliseconds(500), [&] { return trio.Serves(0); })) << seed;
    // These two have no copy yet when the third first asks for their votes.
    trio.SlowDown(seed % 3, 10);
    trio.SlowDown((seed + 1) % 3, 10);
    trio.Create();
    ASSERT_TRUE(trio.Until(milliseconds(1500), [&] { return trio.StoreHasLeader(); })) << seed;
    EXPECT_EQ(trio.Store()->first.members.size(), 3u);
  }
}

TEST(Founding, TwoFoundersGiveTheThirdAMoment) {
  for (size_t other = 1; other < TrioBase::kMembers; ++other) {
    Founders trio(1);
    trio.Run(0);
    trio.Run(other);
    EXPECT_FALSE(trio.Until(seconds(1), [&] { return trio.HasLeader(); }));
    EXPECT_TRUE(trio.Until([&] { return trio.Serves(0); }));
  }
}

TEST(Founding, AStoreWaitsForAFounderThatIsAboutToPublish) {
  Founders trio(1);
  for (size_t i = 0; i < 2; ++i) trio.Run(i, /*hasty=*/true);
  ASSERT_TRUE(trio.Until([&] { return trio.Serves(0); }));
  trio.SlowDown(2, 20);
  trio.Run(2, /*hasty=*/true);
  ASSERT_TRUE(trio.Until([&] { return trio.Reaches(0, 2); }));
  ASSERT_FALSE(trio.HasPublished(2));
  trio.Create();
  ASSERT_TRUE(trio.Until([&] { return trio.Store() != nullptr; }));
  EXPECT_EQ(trio.Store()->first.members.size(), 3u);
}

TEST(Founding, ButNotForEver) {
  Founders trio(1);
  for (size_t i = 0; i < 2; ++i) trio.Run(i, /*hasty=*/true);
  ASSERT_TRUE(trio.Until([&] { return trio.Serves(0); }));
  trio.Run(2, /*hasty=*/true);
  trio.SlowDown(2, 100'000);
  ASSERT_TRUE(trio.Until([&] { return trio.Reaches(0, 2); }));
  trio.Create();
  ASSERT_TRUE(trio.Until([&] { return trio.StoreHasLeader(); }));
  EXPECT_EQ(trio.Store()->first.members.size(), 2u);
}

TEST(Founding, ALateFounderIsGivenItsCopiesAtOnce) {
  for (int late = 1; late <= 3; ++late) {
    Founders trio(1);
    for (size_t i = 0; i < 2; ++i) trio.Run(i, /*hasty=*/true);
    trio.Create();
    ASSERT_TRUE(trio.Until([&] { return trio.StoreHasLeader(); }));
    trio.RunFor(late * milliseconds(333));
    trio.Run(2, /*hasty=*/true);
    ASSERT_TRUE(trio.Until([&] { return trio.HasPublished(2); }));
    EXPECT_TRUE(
        trio.Until(milliseconds(100), [&] { return trio.Store()->wanted.members.size() == 3; }));
  }
}

}  // namespace
}  // namespace cairn::member::founding_sim_test

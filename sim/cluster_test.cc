#include "sim/cluster.h"

#include <gtest/gtest.h>

#include "sim/simulation.h"
#include "sim/workload.h"

namespace cairn::sim::cluster_test {
namespace {

// Member 0 loses its log. It is readmitted to the first group and to the run's store, one by one.
class LostLogRun final : public Simulation {
 public:
  explicit LostLogRun(const RunOptions& options)
      : Simulation(options, {.patience = env::seconds(60)}) {}

  size_t moments_between() const { return moments_between_; }

 private:
  void SetUp() override {
    const auto ready = [this] { return cluster_.Leader() && cluster_.AgreedOnVersion(); };
    if (!Must("the cluster does not start", ready)) return;
    cluster_.Post(*cluster_.Leader(), kFirstGroup, [this](env::sim::Process& loop, auto*) {
      cluster_.process(*cluster_.Leader())
          ->admin()
          .Create({.name = "s"}, loop.Now() + patience(),
                  [this](const Result<placement::StoreRecord>& made) { group_ = made->group; });
    });
    Must("the store is not made",
         [this] { return group_ != kFirstGroup && Serves(0) && Serves(1) && Serves(2); });
  }

  void UnderFaults() override {
    EXPECT_TRUE(cluster_.OthersWhole(1));
    cluster_.host(0).Kill(env::sim::CrashKind::kProcess);
    ASSERT_TRUE(cluster_.host(0).disk().Lose("/data/wal"));
    cluster_.SetHurt(0);
    RunUntil(patience(), [this] {
      if (IsWhole(group_)) return cluster_.OthersWhole(1);
      EXPECT_FALSE(cluster_.OthersWhole(1));
      if (IsWhole(kFirstGroup)) ++moments_between_;
      return false;
    });
    EXPECT_TRUE(cluster_.OthersWhole(1));
  }

  void AfterFaults() override {}
  void CheckHistory() override {}

  bool Serves(size_t i) {
    return cluster_.member(i, group_) && cluster_.member(i, group_)->serves();
  }
  bool IsWhole(GroupId group) {
    return cluster_.member(0, group) && cluster_.member(0, group)->whole();
  }

  GroupId group_ = kFirstGroup;
  size_t moments_between_ = 0;
};

// With a second lost log, the store would stop for good, and the run would blame the product.
TEST(ClusterTest, NoOtherMemberMayBeDamagedUntilAServicesStoreIsWholeAgain) {
  const Workload service{};
  size_t moments_between = 0;
  for (uint64_t seed = 1; seed <= 4; ++seed) {
    Overrides overrides;
    overrides.members = 3;
    overrides.no_faults = true;
    RunOptions options = DrawOptions(seed, overrides);
    options.rolling_upgrade = false;
    options.workload = &service;
    LostLogRun run(options);
    EXPECT_TRUE(run.Go(/*log=*/false).violations.empty()) << seed;
    moments_between += run.moments_between();
  }
  EXPECT_GT(moments_between, 0u);
}

}  // namespace
}  // namespace cairn::sim::cluster_test

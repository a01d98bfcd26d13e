// How long a member that stops waits for the others, in simulated time.
#include <gtest/gtest.h>

#include <optional>

#include "src/cluster/member/trio_harness.h"
#include "src/program/server/hand_over.h"
#include "src/program/server/stranded_copies.h"

namespace cairn::server::stop_sim_test {
namespace {

using env::milliseconds;

class Stopping : public ::testing::Test, public member::TrioBase {
 protected:
  Stopping() : TrioBase(1) {
    on_dying_ = [this](size_t i) {
      if (i != stops_) return;
      hand_over_.reset();
      stranded_.reset();
    };
    for (size_t i = 0; i < kMembers; ++i) Start(i, [](auto&, auto&) {});
    EXPECT_TRUE(Until([&] { return members_[0] != nullptr && members_[0]->versions().served(); }));
    world_.RunFor(env::seconds(1));
    while (members_[0]->replica().leader() != first_[leader_].id) ++leader_;
  }
  ~Stopping() override { End(); }

  size_t Follower(size_t n) const { return (leader_ + n) % kMembers; }
  void Stop(size_t i) {
    stops_ = i;
    FirstLoop(i).Post([this, i] {
      stranded_.emplace(*processes_[i]);
      hand_over_.emplace(*processes_[i], [this] { handed_over_ = true; });
    });
  }

  size_t leader_ = 0, stops_ = kMembers;
  bool handed_over_ = false;
  std::optional<StrandedCopies> stranded_;
  std::optional<HandOver> hand_over_;
};

TEST_F(Stopping, TheLastMemberWaitsForNoSuccessorAndNoCommit) {
  Kill(Follower(1));
  Kill(Follower(2));
  const Outcome put = Propose(leader_, command::Kind::kPut, PutOf("k"));
  world_.RunFor(milliseconds(5));
  Stop(leader_);
  ASSERT_TRUE(Until(milliseconds(100), [&] { return handed_over_ && put->has_value(); }));
  EXPECT_TRUE((*put)->outcome_unknown()) << **put;
}

TEST_F(Stopping, AMemberWithAMajorityWorksUntilItsEnd) {
  Kill(Follower(1));
  ASSERT_TRUE(ProposeAndWait(leader_, command::Kind::kPut, PutOf("k")).ok());
  Stop(leader_);
  ASSERT_TRUE(Until([&] { return handed_over_; }));
  EXPECT_EQ(members_[leader_]->replica().leader(), first_[Follower(2)].id);
  world_.RunFor(milliseconds(100));
  EXPECT_TRUE(ProposeAndWait(leader_, command::Kind::kPut, PutOf("k")).ok());
}

}  // namespace
}  // namespace cairn::server::stop_sim_test

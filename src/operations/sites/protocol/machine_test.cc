// Stories that tests/model/sites_model.h leaves out.
#include "src/operations/sites/protocol/machine.h"

#include <gmock/gmock.h>

#include <functional>

#include "src/operations/sites/protocol/invariants.h"
#include "src/operations/sites/protocol/orders.h"

namespace cairn::standby::machine_test {

using ::testing::HasSubstr;

// A standby of three that is promoted. Its store "lone" is on the last member that is not away.
class Promotion : public ::testing::Test {
 protected:
  Promotion() {
    view_.members = {{NodeId(1), "m1"}, {NodeId(2), "m2"}, {NodeId(3), "m3"}};
    view_.voters = 3;
    view_.leader = NodeId(1);
    view_.site = *Obey({.owner = 2, .role = apply::SiteRole::kStandby, .source = 8},
                       {SiteOrder::Kind::kPromote}, 4);
  }

  NodeId Holder() const {
    for (const uint64_t id : {3, 2, 1}) {
      if (std::ranges::count(view_.site.away, NodeId(id)) == 0) return NodeId(id);
    }
    return NodeId(3);
  }

  // Each member makes this many passes, or fewer if the promotion comes to its takeover.
  void Run(int rounds) {
    for (int pass = 0; pass < 3 * rounds && view_.site.revocable; ++pass) {
      view_.self = NodeId(pass % 3 + 1);
      Findings found;
      found.offer.candidate = {.backup = {.number = 1, .unix_seconds = newest_seconds_}, .from = 8};
      found.stores = {{"lone", {Holder()}}};
      Step step = Decide(view_, found);
      for (; step.task > Task::kChange; step = Decide(view_, found))
        found.Note(step.task, perform_(step.task));
      if (step.task == Task::kChange) view_.site = step.record;
    }
  }

  SiteView view_;
  int64_t newest_seconds_ = 0;
  std::function<Status(Task)> perform_;
};

TEST_F(Promotion, ADamagedStoreIsNamedAfterAllMembersHaveTriedIt) {
  perform_ = [this](Task task) {
    const bool fails = task == Task::kStage && view_.self == Holder();
    return fails ? Status(StatusCode::kDataLoss, "rot") : OkStatus();
  };
  Run(20);
  EXPECT_TRUE(view_.site.revocable);
  EXPECT_THAT(ObstacleOf(view_), HasSubstr("\"lone\" lacks a majority"));
}

TEST_F(Promotion, AFailureThatPassesIsNoLossOfBytes) {
  int failures = 3;
  perform_ = [&](Task task) {
    const bool fails = task == Task::kFetch && failures-- > 0;
    return fails ? Status(StatusCode::kUnavailable, "away") : OkStatus();
  };
  Run(20);
  EXPECT_EQ(view_.site.phase, apply::SitePhase::kClaim);
  EXPECT_EQ(view_.site.lacks, "");
}

TEST_F(Promotion, ItGivesUpIfTheOtherSiteSavesFasterThanItFetches) {
  perform_ = [this](Task task) {
    if (task == Task::kFetch) newest_seconds_ += 2 * kLongestPassOverSeconds;
    return OkStatus();
  };
  Run(20);
  EXPECT_EQ(view_.site.role, apply::SiteRole::kStandby);
  EXPECT_THAT(view_.site.refusal, HasSubstr("--backup"));
}

TEST(HandOver, NamesAStoreThatDoesNotStop) {
  SiteView view;
  view.self = view.leader = NodeId(100);
  view.site = apply::SiteRecord{.owner = 2}.Become(apply::SiteRole::kHandingOver);
  view.site.order = 1;
  view.site.done = {1};
  view.groups = {{GroupId(1), "default"}, {GroupId(2), "shop"}};
  Findings found;
  found.Note(Task::kOpen, OkStatus());
  EXPECT_EQ(Decide(view, found).task, Task::kRest);
  view.has_waited = true;
  view.site = Decide(view, found).record;
  EXPECT_THAT(ObstacleOf(view), HasSubstr("\"shop\""));
}

}  // namespace cairn::standby::machine_test

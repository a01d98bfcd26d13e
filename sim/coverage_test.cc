#include "sim/coverage.h"

#include <gtest/gtest.h>

#include <functional>

#include "sim/workload.h"

namespace cairn::sim::coverage_test {
namespace {

// A run that covers everything, except that it has only one trial.
RunResult Whole(Trial trial) {
  RunResult result;
  result.faults_by_kind.fill(1);
  result.damages.fill(1);
  result.member_changes = 1;
  result.repairs = 1;
  result.stores.reopened = 1;
  result.succeeded_under_fire = Coverage::kFewRequests;
  result.trial = {trial, trial != Trial::kNone, {}};
  return result;
}

// `runs` such runs that cycle through the trials.
Coverage Of(
    size_t runs, const std::function<void(RunResult*)>& change = [](RunResult*) {}) {
  Coverage coverage;
  for (size_t i = 0; i < runs; ++i) {
    RunResult result = Whole(static_cast<Trial>(i % kTrials));
    change(&result);
    coverage.Add(result);
  }
  return coverage;
}

using Lines = std::vector<std::string>;

TEST(CoverageTest, NothingIsMissingWhenAllCameAbout) { EXPECT_EQ(Of(1000).Missing(), Lines()); }

TEST(CoverageTest, ATrialThatWasNeverHeld) {
  for (const Trial trial : {Trial::kDiskHangs, Trial::kHearsNobody, Trial::kSuccessorIsCutOff,
                            Trial::kSleeps, Trial::kClocksApart}) {
    const auto skipped = [&](RunResult* r) { r->trial.held &= r->trial.trial != trial; };
    EXPECT_EQ(Of(99, skipped).Missing(), Lines());
    EXPECT_EQ(Of(100, skipped).Missing(),
              Lines({std::string("the trial ") + TrialName(trial) + " was never held"}));
  }
}

TEST(CoverageTest, AFaultThatNeverCameAbout) {
  const auto no_pause = [](RunResult* r) {
    r->faults_by_kind[static_cast<size_t>(Fault::kPause)] = 0;
  };
  EXPECT_EQ(Of(199, no_pause).Missing(), Lines());
  EXPECT_EQ(Of(200, no_pause).Missing(), Lines({"the fault pause never came about"}));
  const auto no_stretch = [](RunResult* r) {
    r->damages[static_cast<size_t>(Damage::kLogStretch)] = 0;
  };
  EXPECT_EQ(Of(200, no_stretch).Missing(), Lines({"the damage log-stretch never came about"}));
}

TEST(CoverageTest, FewRunsMayBeIdle) {
  const auto idle_each = [](size_t every) {
    return [every, runs = size_t{0}](RunResult* r) mutable {
      if (++runs % every == 0) r->succeeded_under_fire = Coverage::kFewRequests - 1;
    };
  };
  EXPECT_EQ(Of(1000, idle_each(100)).Missing(), Lines());
  EXPECT_EQ(Of(1000, idle_each(90)).Missing(),
            Lines({"many runs in which next to no request succeeded under faults"}));
}

TEST(CoverageTest, MembersAndDamageInOneRun) {
  size_t runs = 0;
  const auto apart = [&](RunResult* r) {
    if (++runs % 2 == 0) {
      r->member_changes = 0;
    } else {
      r->faults_by_kind[static_cast<size_t>(Fault::kDamageStore)] = 0;
      r->faults_by_kind[static_cast<size_t>(Fault::kDamageLog)] = 0;
    }
  };
  EXPECT_EQ(Of(200, apart).Missing(),
            Lines({"changes of the members and damage never met in a run"}));
  const auto none = [](RunResult* r) { r->member_changes = r->repairs = 0; };
  EXPECT_EQ(Of(200, none).Missing(),
            Lines({"the members never changed", "nothing was ever repaired",
                   "changes of the members and damage never met in a run"}));
}

TEST(CoverageTest, RunsWithUsersInWhichNobodyWasRefused) {
  RunResult run;
  run.with_users = true;
  run.access = {.answered = 9,
                .denied = 1,
                .invalid_tokens = 1,
                .expired_tokens = 1,
                .wrong_passwords = 1,
                .events = 1,
                .ended_watches = 1};
  Coverage coverage;
  for (size_t i = 0; i < Coverage::kRunsForUsers; ++i) coverage.Add(run);
  EXPECT_EQ(coverage.Missing(), Lines());
  run.access.denied = 0;
  Coverage without;
  for (size_t i = 0; i < Coverage::kRunsForUsers; ++i) without.Add(run);
  EXPECT_EQ(without.Missing(), Lines{"no user was ever denied anything"});
}

TEST(CoverageTest, ACountOfAWorkloadThatStaysZero) {
  Workload workload{};
  workload.runs_for_coverage = 10;
  const auto no_locks = [&](RunResult* r) {
    r->workload = &workload;
    r->counts = {{"locks", 0}, {"requests", 1}};
  };
  EXPECT_EQ(Of(9, no_locks).Missing(), Lines());
  EXPECT_EQ(Of(10, no_locks).Missing(), Lines{"there were no locks"});
}

void Branch(bool usual) {
  if (usual) {
    PROBE("test", "the usual came");
  } else {
    RARE_PROBE("test", "the rare came");
  }
}

TEST(CoverageTest, ProbesAreKnownBeforeTheyAreReached) {
  Workload workload{};
  workload.name = "test";
  RunResult run;
  run.workload = &workload;
  run.skipped = {{"trials", 1}};
  Coverage coverage(base::Probe::first);
  for (size_t i = 1; i < Coverage::kRunsForProbes; ++i) coverage.Add(run);
  EXPECT_EQ(coverage.Missing(), Lines());
  EXPECT_EQ(coverage.NotReached().size(), 2u);
  coverage.Add(run);
  EXPECT_EQ(coverage.Missing(), Lines{"it never happened that the usual came"});
  Branch(/*usual=*/true);
  EXPECT_EQ(coverage.Missing(), Lines());
  EXPECT_EQ(coverage.NotReached(), Lines{"it never happened that the rare came"});
  EXPECT_EQ(coverage.skipped().at("trials"), Coverage::kRunsForProbes);
}

}  // namespace
}  // namespace cairn::sim::coverage_test
